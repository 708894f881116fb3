apiVersion: messaging.turnstone.dev/v1
kind: Ban
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  reason: reported stolen
  target:
    clientID: meter-0815
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
