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
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
