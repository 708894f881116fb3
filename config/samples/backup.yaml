# One backup of the broker, which is restored once as a test. It needs a bucket, and the Secret backup-store with its keys.
apiVersion: messaging.turnstone.dev/v1
kind: Backup
metadata:
  name: before-upgrade
spec:
  brokerRef: {name: broker}
  s3: {bucket: backups, region: eu-central-1, secretName: backup-store}
  verify: true
