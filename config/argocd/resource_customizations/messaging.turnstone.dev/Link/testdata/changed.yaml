apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  generation: 2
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
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
