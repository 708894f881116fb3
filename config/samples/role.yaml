# Permissions of every User whose name begins with sensor-. The first rule that matches a topic decides.
apiVersion: messaging.turnstone.dev/v1
kind: Role
metadata:
  name: sensors
spec:
  brokerRef: {name: broker}
  users: ["sensor-*"]
  topics:
  - {filter: "telemetry/%u/#", publish: true}
  - {filter: "commands/%u", subscribe: true}
