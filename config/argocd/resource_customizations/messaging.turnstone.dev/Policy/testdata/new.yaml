apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  applyTo: queues
  brokerRef:
    name: broker
  definition:
    dead-letter-exchange: orders.dead
    delivery-limit: 20
  pattern: ^orders
  priority: 10
