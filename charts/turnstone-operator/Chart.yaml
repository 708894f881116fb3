apiVersion: v2
name: turnstone-operator
description: The operator that runs Turnstone, a message broker for MQTT, AMQP, STOMP and OpenWire.
type: application
# "make manifests" copies both versions from internal/version.
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.32.0-0"
keywords: [mqtt, amqp, stomp, openwire, messaging, broker, operator]
