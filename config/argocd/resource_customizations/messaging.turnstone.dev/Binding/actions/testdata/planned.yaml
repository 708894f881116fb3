apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  destination: orders
  routingKey: orders.new
  source: amq.topic
