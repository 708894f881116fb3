metadata:
  annotations:
    messaging.turnstone.dev/config: f2ca4bb2a3c0cb4f
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
spec:
  automountServiceAccountToken: false
  containers:
  - args:
    - serve
    - --config
    - /etc/turnstone/config/turnstone.yaml
    image: registry.example/turnstone:1
    lifecycle:
      preStop:
        sleep:
          seconds: 3
    livenessProbe:
      failureThreshold: 6
      httpGet:
        path: /healthz
        port: https
        scheme: HTTPS
      periodSeconds: 10
      timeoutSeconds: 2
    name: broker
    ports:
    - containerPort: 1883
      name: mqtt
      protocol: TCP
    - containerPort: 8883
      name: mqtts
      protocol: TCP
    - containerPort: 5672
      name: amqp
      protocol: TCP
    - containerPort: 5671
      name: amqps
      protocol: TCP
    - containerPort: 15671
      name: https
      protocol: TCP
    readinessProbe:
      failureThreshold: 2
      httpGet:
        path: /readyz
        port: https
        scheme: HTTPS
      periodSeconds: 2
      timeoutSeconds: 2
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
    startupProbe:
      failureThreshold: 60
      httpGet:
        path: /healthz
        port: https
        scheme: HTTPS
      periodSeconds: 2
      timeoutSeconds: 2
    volumeMounts:
    - mountPath: /var/lib/turnstone
      name: data
    - mountPath: /etc/turnstone/config
      name: config
      readOnly: true
    - mountPath: /etc/turnstone/tls
      name: tls
      readOnly: true
    - mountPath: /etc/turnstone/admin
      name: admin
      readOnly: true
    - mountPath: /etc/turnstone/default-user
      name: default-user
      readOnly: true
  enableServiceLinks: false
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  serviceAccountName: broker
  terminationGracePeriodSeconds: 618
  volumes:
  - configMap:
      name: broker
    name: config
  - name: tls
    secret:
      defaultMode: 288
      items:
      - key: tls.crt
        path: tls.crt
      - key: tls.key
        path: tls.key
      secretName: broker-tls
  - name: admin
    secret:
      defaultMode: 288
      items:
      - key: password
        path: password
      secretName: broker-admin
  - name: default-user
    secret:
      defaultMode: 288
      items:
      - key: password
        path: password
      secretName: broker-default-user
