# A broker: the Service broker, the Secrets broker-default-user and broker-admin, a volume that outlives it.
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: broker
spec:
  replicas: 1 # 3 in production
  storage:
    size: 1Gi
