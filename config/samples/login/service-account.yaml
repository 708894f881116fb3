# The pods of the service account checkout log in with a projected token for the audience shop.NAMESPACE.svc.
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: shop
spec:
  loginSources:
  - {name: kubernetes, serviceAccounts: {}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: checkout
---
# A User is optional. It gives the service account limits, and a binding with the broker's address and authority.
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: checkout
spec:
  brokerRef: {name: shop}
  serviceAccountName: checkout
  limits: {maxConnections: 100}
---
apiVersion: messaging.turnstone.dev/v1
kind: Role
metadata:
  name: orders
spec:
  brokerRef: {name: shop}
  serviceAccounts:
  - name: checkout
  topics:
  - {filter: "orders/#", publish: true, subscribe: true}
