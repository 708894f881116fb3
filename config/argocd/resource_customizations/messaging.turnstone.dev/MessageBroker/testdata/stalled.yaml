apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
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
