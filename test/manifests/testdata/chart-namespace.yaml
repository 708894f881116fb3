---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
  namespace: turnstone-system
spec:
  ingress:
  - ports:
    - port: health
      protocol: TCP
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
    ports:
    - port: metrics
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: turnstone-operator
      app.kubernetes.io/name: turnstone-operator
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
  namespace: turnstone-system
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: turnstone-operator
      app.kubernetes.io/name: turnstone-operator
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
  namespace: turnstone-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
  namespace: messaging
rules:
- apiGroups:
  - ""
  resources:
  - configmaps
  - secrets
  - serviceaccounts
  verbs:
  - create
  - get
  - list
  - patch
  - watch
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - list
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - persistentvolumeclaims
  verbs:
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - delete
  - get
  - list
  - patch
- apiGroups:
  - ""
  resources:
  - pods/eviction
  verbs:
  - create
- apiGroups:
  - ""
  resources:
  - pods/log
  verbs:
  - get
- apiGroups:
  - ""
  resources:
  - services
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - apps
  resources:
  - controllerrevisions
  verbs:
  - get
- apiGroups:
  - apps
  resources:
  - statefulsets
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - batch
  resources:
  - cronjobs
  verbs:
  - create
  - delete
  - get
  - patch
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - create
  - get
  - list
- apiGroups:
  - cert-manager.io
  resources:
  - certificates
  verbs:
  - create
  - delete
  - get
  - patch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - httproutes
  - tcproutes
  - tlsroutes
  verbs:
  - create
  - delete
  - get
  - patch
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - backups
  - bindings
  - queues
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - backups/status
  - bans/status
  - bindings/status
  - devicegroups/status
  - devicepolicies/status
  - devices/status
  - exchanges/status
  - links/status
  - messagebrokers/status
  - operatorpolicies/status
  - permissions/status
  - policies/status
  - provisioningtemplates/status
  - queues/status
  - roles/status
  - rules/status
  - subscriptions/status
  - topicpolicies/status
  - users/status
  - virtualhosts/status
  verbs:
  - patch
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - bans
  - devicegroups
  - devicepolicies
  - devices
  - exchanges
  - links
  - messagebrokers
  - operatorpolicies
  - permissions
  - policies
  - provisioningtemplates
  - roles
  - rules
  - subscriptions
  - topicpolicies
  - users
  - virtualhosts
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - monitoring.coreos.com
  resources:
  - podmonitors
  verbs:
  - create
  - delete
  - get
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - ingresses
  verbs:
  - create
  - delete
  - get
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - networkpolicies
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - policy
  resources:
  - poddisruptionbudgets
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator-leader
  namespace: turnstone-system
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
  - get
  - update
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
  namespace: messaging
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: turnstone-operator
subjects:
- kind: ServiceAccount
  name: turnstone-operator
  namespace: turnstone-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator-leader
  namespace: turnstone-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: turnstone-operator-leader
subjects:
- kind: ServiceAccount
  name: turnstone-operator
  namespace: turnstone-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
  namespace: turnstone-system
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/instance: turnstone-operator
      app.kubernetes.io/name: turnstone-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: turnstone-operator
        app.kubernetes.io/name: turnstone-operator
    spec:
      containers:
      - args:
        - --broker-image=turnstone-broker:VERSION
        - --namespaces=messaging
        - --cluster-domain=cluster.local
        - --log-level=info
        - --deletion-timeout=5m
        - --workers=16
        - --owner=turnstone-operator
        - --leader-election-id=turnstone-operator
        - --queue-status-writes=10
        image: turnstone-operator:VERSION
        imagePullPolicy: IfNotPresent
        livenessProbe:
          httpGet:
            path: /healthz
            port: health
          periodSeconds: 20
        name: operator
        ports:
        - containerPort: 8080
          name: metrics
          protocol: TCP
        - containerPort: 8081
          name: health
          protocol: TCP
        readinessProbe:
          httpGet:
            path: /readyz
            port: health
          periodSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 30
          httpGet:
            path: /healthz
            port: health
          periodSeconds: 2
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: turnstone-operator
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 10
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 10
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: turnstone-operator
            app.kubernetes.io/name: turnstone-operator
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
