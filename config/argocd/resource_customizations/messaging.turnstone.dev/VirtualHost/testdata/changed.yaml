apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  generation: 2
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  description: where new versions are tried
  events:
  - connected
  - disconnected
  maxQueues: 100
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
