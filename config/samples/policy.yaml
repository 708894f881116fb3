# Sets a dead-letter exchange for all order queues, including existing ones.
apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  name: orders-dead
spec:
  brokerRef: {name: broker}
  pattern: ^orders
  applyTo: queues
  priority: 10
  definition:
    dead-letter-exchange: orders.dead
    delivery-limit: 20
