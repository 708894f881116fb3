apiVersion: messaging.turnstone.dev/v1
kind: DeviceGroup
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  policies:
  - own-topics
