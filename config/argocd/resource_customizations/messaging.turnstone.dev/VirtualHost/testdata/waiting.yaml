apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  generation: 1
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
    message: no answer
    observedGeneration: 1
    reason: BrokerUnavailable
    status: "False"
    type: Ready
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: no answer
    observedGeneration: 1
    reason: BrokerUnavailable
    status: "True"
    type: Reconciling
  observedGeneration: 1
