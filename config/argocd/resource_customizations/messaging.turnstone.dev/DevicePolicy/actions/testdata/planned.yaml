apiVersion: messaging.turnstone.dev/v1
kind: DevicePolicy
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  statements:
  - actions:
    - connect
    resources:
    - ${device}
  - actions:
    - publish
    - subscribe
    - receive
    resources:
    - telemetry/${device}/*
    - $devices/${device}/*
