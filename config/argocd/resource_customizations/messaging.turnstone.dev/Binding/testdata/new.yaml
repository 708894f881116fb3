apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  destination: orders
  routingKey: orders.new
  source: amq.topic
