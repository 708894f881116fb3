# The service that takes orders: its password is generated and stored in the Secret orders-user-credentials.
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: orders
spec:
  brokerRef: {name: messages}
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: orders
spec:
  brokerRef: {name: messages}
  userRef: {name: orders}
  vhost: shop
  configure: ^$
  write: ^orders$
  read: ^orders(-dead)?$
---
# Sensors publish over MQTT, each below its own client id, and read their commands there.
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: sensors
spec:
  brokerRef: {name: messages}
  limits:
    maxConnections: 10000
    client: {messagesPerSecond: 10}
    onExcess: drop
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: sensors
spec:
  brokerRef: {name: messages}
  userRef: {name: sensors}
  write: ^amq\.topic$
  read: ^amq\.topic$
  topics:
  - filter: sensors/%c/#
    publish: true
  - filter: commands/%c/#
    subscribe: true
---
apiVersion: messaging.turnstone.dev/v1
kind: Role
metadata:
  name: devices
spec:
  brokerRef: {name: messages}
  users: ["device-*"]
  topics:
  - {filter: "telemetry/%u/#", publish: true}
