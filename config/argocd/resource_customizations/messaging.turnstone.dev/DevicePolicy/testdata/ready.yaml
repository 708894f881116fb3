apiVersion: messaging.turnstone.dev/v1
kind: DevicePolicy
metadata:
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
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
