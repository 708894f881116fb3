apiVersion: messaging.turnstone.dev/v1
kind: Ban
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  reason: reported stolen
  target:
    clientID: meter-0815
