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
