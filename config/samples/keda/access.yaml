# The user as which KEDA's RabbitMQ scaler reads the queue orders.
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: keda
spec:
  brokerRef: {name: broker}
  tags: [management] # only for HTTP
---
# Over AMQP, a user without a permission for a queue sees it as empty.
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: keda
spec:
  brokerRef: {name: broker}
  userRef: {name: keda}
  configure: ^$
  write: ^$
  read: ^orders$
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: broker
spec:
  secretTargetRef:
  - {parameter: username, name: keda-user-credentials, key: username}
  - {parameter: password, name: keda-user-credentials, key: password}
  - {parameter: ca, name: keda-user-credentials, key: ca.crt}
  - {parameter: tls, name: keda-broker-tls, key: tls}
---
# The scaler uses ca only with tls: enable, which it does not read from a trigger's metadata.
apiVersion: v1
kind: Secret
metadata:
  name: keda-broker-tls
stringData:
  tls: enable
