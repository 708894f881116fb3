apiVersion: messaging.turnstone.dev/v1
kind: OperatorPolicy
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  definition:
    max-length: 10000000
  pattern: .*
