apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: messages
spec:
  replicas: 3
  storage:
    size: 100Gi
  resources:
    requests: {cpu: "2", memory: 4Gi}
    limits: {memory: 4Gi}
