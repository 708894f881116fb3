apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: turnstone-links
spec:
  brokerRef:
    name: b
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: turnstone-links
spec:
  brokerRef:
    name: b
  configure: .*
  read: .*
  userRef:
    name: turnstone-links
  vhost: /
  write: .*
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: away
spec:
  asClient: true
  brokerRef:
    name: b
  source:
    queue: q
  target:
    passwordSecretRef:
      key: target-password
      name: away-link
    queue: q
    urls:
    - amqp://far.example
    username: far
  userRef:
    name: turnstone-links
  vhost: /
# parameters[0] shovel "away" in "/" user: no administrator has all permissions there, so the link acts as "turnstone-links", a user without a password that needs them
# parameters[0] shovel "away" in "/" secrets: secrets are not written into manifests: create Secret away-link with the label messaging.turnstone.dev/shared=true and the keys target-password
