# The manifest of "Recovery from Git alone" in docs/kubernetes/backup.md, with a user and two devices. The test adds the Secrets.
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: main
spec:
  replicas: 3
  storage: {size: 1Gi}
  fleets: [{vhost: /}]
  backup:
    schedule: "0 0 1 1 *"
    s3: {bucket: backups, endpoint: $ENDPOINT, secretName: store}
  restore:
    policy: IfAvailable
    s3: {bucket: backups, endpoint: $ENDPOINT, secretName: store}
  tls:
    authority: {secretRef: {name: authority}}
  credentials:
    defaultUser: {name: keys, key: default}
    encryptionKey: {name: keys, key: encryption}
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: events
spec:
  brokerRef: {name: main}
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: events
spec:
  brokerRef: {name: main}
  source: amq.topic
  destination: events
  routingKey: plant.#
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: sensors
spec:
  brokerRef: {name: main}
  passwordSecretRef: {name: keys, key: sensors}
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: sensors
spec:
  brokerRef: {name: main}
  userRef: {name: sensors}
  write: ^amq\.topic$
  read: ^events$
---
apiVersion: messaging.turnstone.dev/v1
kind: DevicePolicy
metadata:
  name: telemetry
spec:
  brokerRef: {name: main}
  statements:
  - {actions: [connect], resources: ["${device}"]}
  - {actions: [publish], resources: ["telemetry/${device}"]}
---
apiVersion: messaging.turnstone.dev/v1
kind: Device
metadata:
  name: gateway
spec:
  brokerRef: {name: main}
  policies: [telemetry]
  tokenSecretRef: {name: keys, key: gateway}
---
apiVersion: messaging.turnstone.dev/v1
kind: Device
metadata:
  name: meter
spec:
  brokerRef: {name: main}
  policies: [telemetry]
  certificateSecretRef: {name: meter, key: tls.crt}
