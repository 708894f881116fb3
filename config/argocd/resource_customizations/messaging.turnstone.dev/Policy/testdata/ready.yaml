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
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
