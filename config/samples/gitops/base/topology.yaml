apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: orders
spec:
  brokerRef: {name: messages}
  vhost: shop
  type: topic
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders
spec:
  brokerRef: {name: messages}
  vhost: shop
  deadLetter:
    exchange: ""
    routingKey: orders-dead
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders-dead
spec:
  brokerRef: {name: messages}
  vhost: shop
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: orders
spec:
  brokerRef: {name: messages}
  vhost: shop
  source: orders
  destination: orders
  routingKey: order.#
---
# Queues the sensors' MQTT messages for the AMQP service that stores them.
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: measurements
spec:
  brokerRef: {name: messages}
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: measurements
spec:
  brokerRef: {name: messages}
  source: amq.topic
  destination: measurements
  routingKey: sensors.#
