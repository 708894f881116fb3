apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  deadLetter:
    exchange: ""
    routingKey: orders-dead
  maxLength: 100000
  overflow: reject-publish
