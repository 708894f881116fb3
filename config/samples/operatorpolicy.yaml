# No queue holds more than ten million messages, regardless of its own arguments.
apiVersion: messaging.turnstone.dev/v1
kind: OperatorPolicy
metadata:
  name: cap
spec:
  brokerRef: {name: broker}
  pattern: .*
  definition:
    max-length: 10000000
