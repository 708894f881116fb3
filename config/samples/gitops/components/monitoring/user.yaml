# A user that may read /metrics, and nothing else. The operator puts its password into the Secret
# prometheus-user-credentials.
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: prometheus
spec:
  brokerRef: {name: messages}
  tags: [monitoring]
