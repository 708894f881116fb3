apiVersion: apps/v1
kind: Deployment
metadata:
  name: turnstone-operator
  namespace: turnstone-system
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: turnstone-operator
      app.kubernetes.io/instance: turnstone-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: turnstone-operator
        app.kubernetes.io/instance: turnstone-operator
    spec:
      serviceAccountName: turnstone-operator
      enableServiceLinks: false
      tolerations: # a pod leaves a lost node soon, which the lease makes safe
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: turnstone-operator
            app.kubernetes.io/instance: turnstone-operator
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: operator
        image: turnstone-operator:0.4.0
        imagePullPolicy: IfNotPresent
        args:
        - --broker-image=turnstone-broker:0.4.0
        - --namespaces=
        - --cluster-domain=cluster.local
        - --log-level=info
        - --deletion-timeout=5m
        - --workers=16
        - --owner=turnstone-operator
        - --leader-election-id=turnstone-operator
        - --queue-status-writes=10
        ports:
        - {name: metrics, containerPort: 8080, protocol: TCP}
        - {name: health, containerPort: 8081, protocol: TCP}
        startupProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 2
          failureThreshold: 30
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 20
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 5
        resources:
          requests: {cpu: 50m, memory: 64Mi}
          limits: {memory: 512Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
