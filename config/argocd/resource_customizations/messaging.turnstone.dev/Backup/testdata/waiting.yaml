apiVersion: messaging.turnstone.dev/v1
kind: Backup
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  s3:
    bucket: backups
    region: eu-central-1
    secretName: backup-store
  verify: true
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
