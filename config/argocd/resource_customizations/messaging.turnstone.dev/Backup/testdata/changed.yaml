apiVersion: messaging.turnstone.dev/v1
kind: Backup
metadata:
  generation: 2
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
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
