# MQTT publishes to the exchange amq.topic, with dots for slashes: the topic orders/new arrives in the queue orders.
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: orders-from-mqtt
spec:
  brokerRef: {name: broker}
  source: amq.topic
  destination: orders
  routingKey: orders.new
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: orders-from-amqp
spec:
  brokerRef: {name: broker}
  source: orders
  destination: orders
  routingKey: "#"
