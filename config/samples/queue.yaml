# A durable queue. Its dead letters go to orders-dead.
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders
spec:
  brokerRef: {name: broker}
  maxLength: 100000
  overflow: reject-publish
  deadLetter:
    exchange: ""
    routingKey: orders-dead
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders-dead
spec:
  brokerRef: {name: broker}
  messageTTL: 168h
