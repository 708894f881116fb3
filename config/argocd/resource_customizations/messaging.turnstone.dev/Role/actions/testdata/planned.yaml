apiVersion: messaging.turnstone.dev/v1
kind: Role
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  topics:
  - filter: telemetry/%u/#
    publish: true
  - filter: commands/%u
    subscribe: true
  users:
  - sensor-*
