apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  annotations:
    messaging.turnstone.dev/paused: "true"
  generation: 1
  name: example
  namespace: default
spec:
  replicas: 1
  storage:
    size: 1Gi
