# The password is generated and stored in the Secret shop-user-credentials.
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: shop
spec:
  brokerRef: {name: broker}
  limits:
    maxConnections: 100
    client: {messagesPerSecond: 1000}
    onExcess: slow-down
  rotationOverlap: 1h
  clientIDs: ["%u", "%u-*"]
