apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  description: where new versions are tried
  events:
  - connected
  - disconnected
  maxQueues: 100
