apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  name: shop
spec:
  brokerRef: {name: messages}
  description: orders of the shop
