# A broker that begins with one pod and gets more. The version is v1alpha1, which the operators of all releases serve.
apiVersion: v1
kind: Namespace
metadata:
  name: replicas
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: messaging.turnstone.dev/v1alpha1
kind: MessageBroker
metadata:
  name: main
spec:
  storage: {size: 1Gi, deletionPolicy: Delete}
---
apiVersion: messaging.turnstone.dev/v1alpha1
kind: Queue
metadata:
  name: events
spec:
  brokerRef: {name: main}
---
apiVersion: messaging.turnstone.dev/v1alpha1
kind: Binding
metadata:
  name: events
spec:
  brokerRef: {name: main}
  source: amq.topic
  destination: events
  routingKey: plant.#
