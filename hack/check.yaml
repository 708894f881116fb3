# The route of the test message of "make up": a queue of its own, so that it takes no application's messages.
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: check
spec:
  brokerRef: {name: broker}
  deletionPolicy: Delete
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: check
spec:
  brokerRef: {name: broker}
  source: amq.topic
  destination: check
  routingKey: check.up
