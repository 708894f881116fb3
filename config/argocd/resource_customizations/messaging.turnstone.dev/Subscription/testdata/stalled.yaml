apiVersion: messaging.turnstone.dev/v1
kind: Subscription
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  lockDuration: 30s
  rules:
  - filter:
      sql: amount > 1000
    name: large
  topic: invoices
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
