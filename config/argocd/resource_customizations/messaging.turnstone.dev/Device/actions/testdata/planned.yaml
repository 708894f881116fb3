apiVersion: messaging.turnstone.dev/v1
kind: Device
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  attributes:
    site: north
  brokerRef:
    name: broker
  groups:
  - gateways
