apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  annotations:
    messaging.turnstone.dev/paused: "true"
  generation: 1
  name: example
  namespace: default
spec:
  replicas: 1
  storage:
    size: 1Gi
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Available
    status: "True"
    type: Ready
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: ByAnnotation
    status: "True"
    type: Paused
  observedGeneration: 1
