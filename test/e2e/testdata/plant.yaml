# A broker with a certificate that was brought, a volume that can grow, and a user whose password is in a Secret of the test's.
apiVersion: v1
kind: Namespace
metadata:
  name: plant
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: main
spec:
  replicas: 1
  storage: {size: 1Gi, storageClassName: growing}
  configuration: {logLevel: debug} # for the digests of its state
  tls:
    secretRef: {name: listener}
  affinity: # to the node that the test is going to crash, and to another one while it is away
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        preference:
          matchExpressions:
          - {key: kubernetes.io/hostname, operator: In, values: [$NODE]}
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
  passwordSecretRef: {name: sensors}
  rotationOverlap: 30s
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: sensors
spec:
  brokerRef: {name: main}
  userRef: {name: sensors}
  configure: ^$
  write: ^amq\.topic$
  read: ^events$
