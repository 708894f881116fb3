# Keeps one MQTT client out, and closes its connection.
apiVersion: messaging.turnstone.dev/v1
kind: Ban
metadata:
  name: stolen-meter
spec:
  brokerRef: {name: broker}
  target: {clientID: meter-0815}
  reason: reported stolen
