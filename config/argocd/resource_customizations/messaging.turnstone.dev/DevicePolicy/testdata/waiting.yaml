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
