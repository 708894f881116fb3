apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: messages
spec:
  replicas: 1
  storage:
    size: 1Gi
  configuration:
    limits:
      rates:
        client: {messagesPerSecond: 1000}
        onExcess: slow-down
