apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  replicas: 0
  storage:
    size: 1Gi
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: no pod runs
    observedGeneration: 1
    reason: Hibernated
    status: "False"
    type: Ready
  observedGeneration: 1
