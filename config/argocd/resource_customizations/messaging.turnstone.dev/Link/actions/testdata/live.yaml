apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  paused: true
  source:
    queue: shop-retry
  target:
    exchange: orders
    routingKey: orders.retry
  userRef:
    name: shop
