apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  generation: 2
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  destination: orders
  routingKey: orders.new
  source: amq.topic
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
