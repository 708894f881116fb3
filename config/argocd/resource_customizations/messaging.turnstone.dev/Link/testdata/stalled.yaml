apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  paused: true
  source:
    queue: shop-retry
  target:
    exchange: orders
    routingKey: orders.retry
  userRef:
    name: shop
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: another has it
    observedGeneration: 1
    reason: ResourceConflict
    status: "False"
    type: Ready
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: another has it
    observedGeneration: 1
    reason: ResourceConflict
    status: "True"
    type: Stalled
  observedGeneration: 1
