apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: declared
spec:
  brokerRef:
    name: broker
  source:
    queue: q
  target:
    urlSecretRef:
      key: uri
      name: own
  user: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: hook
spec:
  brokerRef:
    name: broker
  source:
    passwordSecretRef:
      key: source-password
      name: hook-link
    queue: q
    tls:
      caSecretRef:
        key: source-ca.crt
        name: hook-link
      certificateSecretRef:
        key: source-tls.crt
        name: hook-link
      keySecretRef:
        key: source-tls.key
        name: hook-link
    urls:
    - amqps://far.example
    username: u
  target:
    http:
      secretRefs:
        token:
          key: target-secret-token
          name: hook-link
      signingKeySecretRef:
        key: target-signing-key
        name: hook-link
    urlSecretRef:
      key: target-url
      name: hook-link
  user: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: orphan
spec:
  brokerRef:
    name: broker
  source:
    queue: q
  target:
    urlSecretRef:
      key: target-url
      name: orphan-link
  user: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Rule
metadata:
  name: ruled
spec:
  brokerRef:
    name: broker
  errorAction:
    webhook:
      secretRefs:
        token:
          key: action-0-secret-token
          name: ruled-rule
      urlSecretRef:
        key: action-0-url
        name: ruled-rule
  sql: SELECT * FROM "t"
  user: app
  vhost: /
# Link "hook" in vhost "/" secrets: secrets are not written into manifests: create Secret hook-link with the label messaging.turnstone.dev/shared=true and the keys source-password, source-ca.crt, source-tls.crt, source-tls.key, target-url, target-signing-key, target-secret-token
# Link "orphan" in vhost "/" secrets: secrets are not written into manifests: create Secret orphan-link with the label messaging.turnstone.dev/shared=true and the keys target-url
# Rule "ruled" in vhost "/" secrets: secrets are not written into manifests: create Secret ruled-rule with the label messaging.turnstone.dev/shared=true and the keys action-0-url, action-0-secret-token
