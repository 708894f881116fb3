# A broker, and a pod in each of three namespaces that tries to reach it.
apiVersion: v1
kind: Namespace
metadata:
  name: fenced
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata: {name: main, namespace: fenced}
spec:
  storage: {ephemeral: true}
---
apiVersion: v1
kind: Namespace
metadata:
  name: fenced-clients
  labels: {pod-security.kubernetes.io/enforce: restricted, fenced: clients}
---
apiVersion: v1
kind: Pod
metadata: {name: dialer, namespace: fenced-clients}
spec:
  containers:
  - name: dialer
    image: localhost/dialer:e2e
    imagePullPolicy: Never
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  terminationGracePeriodSeconds: 1
---
apiVersion: v1
kind: Namespace
metadata:
  name: fenced-monitoring
  labels: {pod-security.kubernetes.io/enforce: restricted, fenced: monitoring}
---
apiVersion: v1
kind: Pod
metadata: {name: dialer, namespace: fenced-monitoring}
spec:
  containers:
  - name: dialer
    image: localhost/dialer:e2e
    imagePullPolicy: Never
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  terminationGracePeriodSeconds: 1
---
apiVersion: v1
kind: Namespace
metadata:
  name: fenced-others
  labels: {pod-security.kubernetes.io/enforce: restricted, fenced: others}
---
apiVersion: v1
kind: Pod
metadata: {name: dialer, namespace: fenced-others}
spec:
  containers:
  - name: dialer
    image: localhost/dialer:e2e
    imagePullPolicy: Never
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  terminationGracePeriodSeconds: 1
