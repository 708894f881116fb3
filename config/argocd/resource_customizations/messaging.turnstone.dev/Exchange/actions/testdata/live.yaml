apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  type: topic
