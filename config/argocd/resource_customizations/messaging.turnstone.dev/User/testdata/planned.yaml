apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  clientIDs:
  - '%u'
  - '%u-*'
  limits:
    client:
      messagesPerSecond: 1000
    maxConnections: 100
    onExcess: slow-down
  rotationOverlap: 1h
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
