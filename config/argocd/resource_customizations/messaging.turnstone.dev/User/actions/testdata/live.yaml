apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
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
