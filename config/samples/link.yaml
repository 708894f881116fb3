# A shovel within the broker. Without "paused", it moves the messages of the queue shop-retry to the exchange orders.
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: retry
spec:
  brokerRef: {name: broker}
  userRef: {name: shop}
  paused: true
  source: {queue: shop-retry}
  target: {exchange: orders, routingKey: orders.retry}
