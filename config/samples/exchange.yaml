apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: orders
spec:
  brokerRef: {name: broker}
  type: topic
