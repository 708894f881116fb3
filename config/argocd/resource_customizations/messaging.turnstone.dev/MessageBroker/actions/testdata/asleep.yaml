apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  replicas: 0
  storage:
    size: 1Gi
