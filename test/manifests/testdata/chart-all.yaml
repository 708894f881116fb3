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
  egress:
  - ports:
    - port: 53
      protocol: UDP
    - port: 53
      protocol: TCP
    - port: 5353
      protocol: UDP
    - port: 5353
      protocol: TCP
  - ports:
    - port: 443
      protocol: TCP
    - port: 6443
      protocol: TCP
  - ports:
    - port: 15671
      protocol: TCP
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
  - Egress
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
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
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
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
    rbac.authorization.k8s.io/aggregate-to-view: "true"
  name: turnstone-operator-view
rules:
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - backups
  - bans
  - bindings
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
  - queues
  - roles
  - rules
  - subscriptions
  - topicpolicies
  - users
  - virtualhosts
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - messagebrokers/scale
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
  name: turnstone-operator-edit
rules:
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - bans
  - bindings
  - devicegroups
  - devicepolicies
  - devices
  - exchanges
  - links
  - operatorpolicies
  - permissions
  - policies
  - provisioningtemplates
  - queues
  - roles
  - rules
  - subscriptions
  - topicpolicies
  - users
  - virtualhosts
  verbs:
  - create
  - update
  - patch
  - delete
  - deletecollection
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
    servicebinding.io/controller: "true"
  name: turnstone-operator-service-binding
rules:
- apiGroups:
  - messaging.turnstone.dev
  resources:
  - messagebrokers
  - users
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: turnstone-operator
subjects:
- kind: ServiceAccount
  name: turnstone-operator
  namespace: turnstone-system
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
      annotations:
        a: b
      labels:
        app.kubernetes.io/instance: turnstone-operator
        app.kubernetes.io/name: turnstone-operator
    spec:
      containers:
      - args:
        - --broker-image=turnstone-broker@sha256:00000000000000000000000000000000000000000000000000000000000000ab
        - --namespaces=
        - --cluster-domain=cluster.local
        - --log-level=debug
        - --deletion-timeout=1m
        - --workers=4
        - --owner=turnstone-operator
        - --leader-election-id=turnstone-operator
        - --queue-status-writes=10
        - --broker-defaults={"imagePullSecrets":[{"name":"registry"}],"inheritedMetadata":{"labels":{"team":"plant"}}}
        - --pod-monitors={"interval":"30s","labels":{"release":"prometheus"},"perQueue":false}
        image: turnstone-operator@sha256:00000000000000000000000000000000000000000000000000000000000000ab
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
      imagePullSecrets:
      - name: registry
      nodeSelector:
        disk: ssd
      priorityClassName: high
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
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
    release: prometheus
  name: turnstone-operator
  namespace: turnstone-system
spec:
  podMetricsEndpoints:
  - interval: 30s
    path: /metrics
    port: metrics
  selector:
    matchLabels:
      app.kubernetes.io/instance: turnstone-operator
      app.kubernetes.io/name: turnstone-operator
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
    release: prometheus
  name: turnstone-broker
  namespace: messaging
spec:
  podMetricsEndpoints:
  - basicAuth:
      password:
        key: password
        name: prometheus-user-credentials
      username:
        key: username
        name: prometheus-user-credentials
    interval: 30s
    path: /metrics
    port: https
    relabelings:
    - sourceLabels:
      - __meta_kubernetes_pod_label_app_kubernetes_io_instance
      targetLabel: broker
    scheme: https
    tlsConfig:
      ca:
        secret:
          key: ca.crt
          name: broker-ca
      serverName: broker
  - basicAuth:
      password:
        key: password
        name: prometheus-user-credentials
      username:
        key: username
        name: prometheus-user-credentials
    interval: 30s
    path: /metrics/queues
    port: https
    relabelings:
    - sourceLabels:
      - __meta_kubernetes_pod_label_app_kubernetes_io_instance
      targetLabel: broker
    scheme: https
    tlsConfig:
      ca:
        secret:
          key: ca.crt
          name: broker-ca
      serverName: broker
  selector:
    matchLabels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/name: turnstone
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
    release: prometheus
  name: turnstone-operator
  namespace: turnstone-system
spec:
  groups:
  - name: turnstone-brokers
    rules:
    - alert: TurnstoneDiskFull
      annotations:
        description: Publishers of stored messages are blocked until space is free.
          Consumers continue.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneDiskFull.md
        summary: The disk of broker {{ $labels.namespace }}/{{ $labels.broker }} is
          full
      expr: turnstone_alarm_disk == 1
      for: 1m
      labels:
        severity: critical
    - alert: TurnstoneMemoryFull
      annotations:
        description: Publishers are blocked until consumers have removed messages.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMemoryFull.md
        summary: Transient messages fill the memory of broker {{ $labels.namespace
          }}/{{ $labels.broker }}
      expr: turnstone_alarm_memory == 1
      for: 5m
      labels:
        severity: warning
    - alert: TurnstoneMemoryRefusals
      annotations:
        description: '{{ $value | humanize }} per second, of the kind {{ $labels.kind
          }}. turnstone_memory_largest_bytes says who holds the memory.'
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMemoryRefusals.md
        summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} refuses requests
          for lack of memory
      expr: sum by (namespace, broker, kind) (rate(turnstone_memory_refusals_total[5m]))
        > 0
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneDiskSlow
      annotations:
        description: One write in a hundred takes {{ $value | humanizeDuration }}
          or more, and confirms wait for it.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneDiskSlow.md
        summary: The disk of pod {{ $labels.namespace }}/{{ $labels.pod }} is slow
      expr: histogram_quantile(0.99, sum by (namespace, broker, pod, le) (rate(turnstone_journal_sync_seconds_bucket[5m])))
        > 0.5
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneDiskHangs
      annotations:
        description: A write has taken {{ $value | humanizeDuration }} so far; after
          30 seconds the broker exits and is restarted.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneDiskHangs.md
        summary: The disk of pod {{ $labels.namespace }}/{{ $labels.pod }} does not
          respond
      expr: turnstone_journal_sync_pending_seconds > 5
      for: 0s
      labels:
        severity: critical
    - alert: TurnstoneBrokerStuck
      annotations:
        description: Its log names the component and has the stacks. Kubernetes restarts
          the pod unless it continues.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBrokerStuck.md
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} is stuck
      expr: turnstone_stuck_components > 0
      for: 0s
      labels:
        severity: critical
    - alert: TurnstoneBacklogGrows
      annotations:
        description: Consumers are too slow or not connected.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBacklogGrows.md
        summary: '{{ $value | humanize }} messages wait in broker {{ $labels.namespace
          }}/{{ $labels.broker }}, and the number grows'
      expr: sum by (namespace, broker) (turnstone_queue_messages_ready) > 100000 and
        sum by (namespace, broker) (turnstone_queue_messages_ready) > sum by (namespace,
        broker) (turnstone_queue_messages_ready offset 30m)
      for: 30m
      labels:
        severity: warning
    - alert: TurnstoneBacklogLarge
      annotations:
        description: Its publishers wait at 100%. Its consumer is {{ or $labels.consumer
          "absent" }}.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBacklogLarge.md
        summary: Queue {{ $labels.queue }} of broker {{ $labels.namespace }}/{{ $labels.broker
          }} has used {{ $value | humanizePercentage }} of its share
      expr: max by (namespace, broker, vhost, queue, consumer) (turnstone_backlog_fill_ratio{consumer!=""})
        or on (namespace, broker, vhost, queue) max by (namespace, broker, vhost,
        queue) (turnstone_backlog_fill_ratio)
      for: 2m
      labels:
        severity: warning
    - alert: TurnstoneLinkDown
      annotations:
        description: It cannot reach an end, or its target refuses messages.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneLinkDown.md
        summary: Link {{ $labels.link }} in virtual host {{ $labels.vhost }} of broker
          {{ $labels.namespace }}/{{ $labels.broker }} moves no messages
      expr: max by (namespace, broker, vhost, link) (max_over_time(turnstone_link_retrying[1m]))
        == 1
      for: 5m
      labels:
        severity: warning
    - alert: TurnstoneRuleFails
      annotations:
        description: It tries an action again and again, fails without an error action,
          or its queue overflows.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneRuleFails.md
        summary: Rule {{ $labels.rule }} in virtual host {{ $labels.vhost }} of broker
          {{ $labels.namespace }}/{{ $labels.broker }} is stuck or loses messages
      expr: max by (namespace, broker, vhost, rule) (max_over_time(turnstone_rule_retrying[1m]))
        == 1 or sum by (namespace, broker, vhost, rule) (rate(turnstone_rule_unhandled_total[5m])
        + rate(turnstone_rule_dropped_total[5m])) > 0
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneLinkLagGrows
      annotations:
        description: The link runs, and is slower than the publishers at its source.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneLinkLagGrows.md
        summary: '{{ $value | humanize }} messages wait for link {{ $labels.link }}
          of broker {{ $labels.namespace }}/{{ $labels.broker }}, and the number grows'
      expr: max by (namespace, broker, vhost, link) (turnstone_link_lag_messages)
        > 10000 and max by (namespace, broker, vhost, link) (turnstone_link_lag_messages)
        > max by (namespace, broker, vhost, link) (turnstone_link_lag_messages offset
        10m) unless max by (namespace, broker, vhost, link) (turnstone_link_paused
        + turnstone_link_retrying) > 0
      for: 30m
      labels:
        severity: warning
    - alert: TurnstoneQueueWithoutConsumers
      annotations:
        description: '{{ $value | humanize }} messages wait in it (virtual host {{
          $labels.vhost }}).'
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneQueueWithoutConsumers.md
        summary: Queue {{ $labels.queue }} of broker {{ $labels.namespace }}/{{ $labels.broker
          }} has messages and no consumers
      expr: max by (namespace, broker, vhost, queue) (max_over_time(turnstone_queue_ready[2m]))
        > 0 unless max by (namespace, broker, vhost, queue) (max_over_time(turnstone_queue_consumers[2m]))
        > 0
      for: 1h
      labels:
        severity: info
    - alert: TurnstoneMessagesOverflow
      annotations:
        description: '{{ $value | humanize }} messages per second are dropped because
          a queue, or the queue of an MQTT session, is full.'
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMessagesOverflow.md
        summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} drops messages
          because queues are full
      expr: sum by (namespace, broker) (rate(turnstone_messages_overflowed_total[5m]))
        > 0
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneMessagesSetAside
      annotations:
        description: '{{ $value | humanize }} messages could not be passed on, and
          wait until they are returned or discarded.'
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMessagesSetAside.md
        summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} has set messages
          aside
      expr: sum by (namespace, broker) (turnstone_messages_set_aside + turnstone_dead_letters_pending)
        > 0
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneCertificateEnds
      annotations:
        description: It should have been renewed before. Clients will refuse the broker.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneCertificateEnds.md
        summary: The certificate of broker {{ $labels.namespace }}/{{ $labels.broker
          }} ends within a week
      expr: turnstone_tls_certificate_not_after_seconds > 0 and turnstone_tls_certificate_not_after_seconds
        - time() < 7 * 86400
      for: 1h
      labels:
        severity: critical
    - alert: TurnstoneReloadFails
      annotations:
        description: The previous one stays in use. The broker's log has the reason.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneReloadFails.md
        summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} cannot load its
          new configuration or certificate
      expr: increase(turnstone_reload_failures_total[15m]) > 0
      for: 0s
      labels:
        severity: warning
    - alert: TurnstoneLoginsFail
      annotations:
        description: '{{ $value | humanize }} per second: a client with an old password,
          or an attacker who guesses passwords.'
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneLoginsFail.md
        summary: Logins at broker {{ $labels.namespace }}/{{ $labels.broker }} fail
      expr: sum by (namespace, broker) (rate(turnstone_authentication_failures_total[5m]))
        > 1
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneConnectionsRefused
      annotations:
        description: New ones are closed at once, {{ $value | humanize }} per second.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneConnectionsRefused.md
        summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} has reached its
          limit of connections
      expr: sum by (namespace, broker) (rate(turnstone_sockets_refused_total[5m]))
        > 0
      for: 5m
      labels:
        severity: warning
    - alert: TurnstoneBrokerRestarts
      annotations:
        description: Its log and that of the previous container have the reason.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBrokerRestarts.md
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} was started {{ $value
          }} times within an hour
      expr: changes(process_start_time_seconds[1h]) > 2 and on (namespace, pod) turnstone_build_info
      for: 0s
      labels:
        severity: warning
  - name: turnstone-clusters
    rules:
    - alert: TurnstoneNoQuorum
      annotations:
        description: Bring back the pods that are down or cut off, and keep their
          volumes. kubectl turnstone status -n {{ $labels.namespace }} {{ $labels.broker
          }} names them.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneNoQuorum.md
        summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} has no quorum,
          and serves no clients
      expr: max by (namespace, broker) (turnstone_cluster_lease) == 0 unless max by
        (namespace, broker) (turnstone_stuck_components) > 0
      for: 1m
      labels:
        severity: critical
    - alert: TurnstoneMemberDown
      annotations:
        description: Bring its pod back, and stop no other meanwhile. kubectl turnstone
          status -n {{ $labels.namespace }} {{ $labels.broker }} says why it is down.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMemberDown.md
        summary: Member {{ $labels.member }} of broker {{ $labels.namespace }}/{{
          $labels.broker }} does not respond
      expr: max by (namespace, broker, member) (turnstone_peer_responds) == 0
      for: 5m
      labels:
        severity: warning
    - alert: TurnstoneMemberBehind
      annotations:
        description: It is behind in {{ $value }} raft groups. Unless it copies the
          data to a new volume, check its disk, CPU and network, and stop no other
          pod.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMemberBehind.md
        summary: Pod {{ $labels.pod }} of broker {{ $labels.namespace }}/{{ $labels.broker
          }} does not keep up
      expr: turnstone_cluster_groups_behind > turnstone_cluster_groups_leaderless
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneMemberDiskFull
      annotations:
        description: The other members still store messages, and their disks may be
          next. Raise spec.storage.size.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneMemberDiskFull.md
        summary: The disk of a member of broker {{ $labels.namespace }}/{{ $labels.broker
          }} is full
      expr: max by (namespace, broker) (turnstone_cluster_disks_full) > 0 unless max
        by (namespace, broker) (turnstone_alarm_disk) == 1
      for: 1m
      labels:
        severity: warning
    - alert: TurnstoneLeaseLost
      annotations:
        description: Its clients have waited, or were disconnected after 10 seconds.
          Check its CPU, its node and the network.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneLeaseLost.md
        summary: Pod {{ $labels.pod }} of broker {{ $labels.namespace }}/{{ $labels.broker
          }} has lost its lease
      expr: sum by (namespace, broker, pod) (increase(turnstone_cluster_leases_lost_total[10m]))
        > 0
      for: 0s
      labels:
        severity: warning
    - alert: TurnstoneClusterSlowedDown
      annotations:
        description: The cluster takes {{ $value }} times as long to notice a lost
          member. Give the pods more CPU.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneClusterSlowedDown.md
        summary: A member of broker {{ $labels.namespace }}/{{ $labels.broker }} lacks
          processor time
      expr: max by (namespace, broker) (turnstone_cluster_slowdown) > 1
      for: 10m
      labels:
        severity: warning
    - alert: TurnstoneDataDamaged
      annotations:
        description: It cannot replace {{ $value }} files. Its log names them, and
          the queues whose messages cannot be read.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneDataDamaged.md
        summary: Pod {{ $labels.pod }} of broker {{ $labels.namespace }}/{{ $labels.broker
          }} has damaged data
      expr: max by (namespace, broker, pod) (turnstone_damaged_files) > 0
      for: 10m
      labels:
        severity: critical
    - alert: TurnstoneReplicasDiffer
      annotations:
        description: Their states differ after the same entry of the log. The log
          of the leader names the members.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneReplicasDiffer.md
        summary: The replicas of broker {{ $labels.namespace }}/{{ $labels.broker
          }} differ
      expr: sum by (namespace, broker) (increase(turnstone_replica_mismatches_total[2h]))
        > 0
      for: 0s
      labels:
        severity: critical
    - alert: TurnstoneClockSkew
      annotations:
        description: It differs from all others by {{ $value | humanizeDuration }}
          or more. Repair the time synchronization of its node.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneClockSkew.md
        summary: The clock of member {{ $labels.member }} of broker {{ $labels.namespace
          }}/{{ $labels.broker }} is wrong
      expr: min by (namespace, broker, member) (abs(turnstone_clock_skew_seconds))
        > 0.5
      for: 5m
      labels:
        severity: warning
  - name: turnstone-operator
    rules:
    - alert: TurnstoneOperatorAbsent
      annotations:
        description: Brokers continue to serve, but objects are not reconciled and
          certificates are not renewed.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneOperatorAbsent.md
        summary: The Turnstone operator is not running
      expr: absent(turnstone_operator_build_info)
      for: 10m
      labels:
        severity: critical
    - alert: TurnstoneBrokerNotReady
      annotations:
        description: kubectl -n {{ $labels.broker_namespace }} describe messagebroker
          {{ $labels.broker }} says more.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBrokerNotReady.md
        summary: 'MessageBroker {{ $labels.broker_namespace }}/{{ $labels.broker }}
          is not Ready: {{ $labels.reason }}'
      expr: max by (broker_namespace, broker, reason) (turnstone_operator_broker_ready{reason!~"Hibernated|Scaling|Rolling|Degraded|UpgradeRequired"})
        == 0
      for: 5m
      labels:
        severity: critical
    - alert: TurnstoneBrokerDegraded
      annotations:
        description: A change is stuck, or a pod is missing. kubectl turnstone status
          -n {{ $labels.broker_namespace }} {{ $labels.broker }} says what it waits
          for.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBrokerDegraded.md
        summary: MessageBroker {{ $labels.broker_namespace }}/{{ $labels.broker }}
          serves clients, but has not been Ready for half an hour
      expr: max by (broker_namespace, broker) (turnstone_operator_broker_ready{reason=~"Scaling|Rolling|Degraded|UpgradeRequired"})
        == 0
      for: 30m
      labels:
        severity: warning
    - alert: TurnstoneBackupFails
      annotations:
        description: The conditions BackupSucceeded and BackupVerified have the reason.
          The broker itself works.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneBackupFails.md
        summary: Backups of MessageBroker {{ $labels.broker_namespace }}/{{ $labels.broker
          }} fail
      expr: max by (broker_namespace, broker) (turnstone_operator_backup_succeeded)
        == 0
      for: 15m
      labels:
        severity: warning
    - alert: TurnstoneObjectsStalled
      annotations:
        description: They need a change by a user. kubectl get turnstone -A lists
          them.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneObjectsStalled.md
        summary: '{{ $value }} objects of kind {{ $labels.kind }} are stalled: {{
          $labels.reason }}'
      expr: sum by (kind, reason) (turnstone_operator_objects{state="stalled"}) >
        0
      for: 15m
      labels:
        severity: warning
    - alert: TurnstoneObjectsWait
      annotations:
        description: They wait for something that is missing. kubectl get turnstone
          -A lists them.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneObjectsWait.md
        summary: '{{ $value }} objects of kind {{ $labels.kind }} are not Ready for
          half an hour: {{ $labels.reason }}'
      expr: sum by (kind, reason) (turnstone_operator_objects{state=~"reconciling|unknown"})
        > 0
      for: 30m
      labels:
        severity: warning
    - alert: TurnstoneReconciliationsFail
      annotations:
        description: '{{ $value | humanize }} per second, usually because the Kubernetes
          API does not respond or denies access. The operator''s log has the errors.'
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneReconciliationsFail.md
        summary: Reconciliations of {{ $labels.controller }} fail
      expr: sum by (controller) (rate(controller_runtime_reconcile_errors_total{controller=~"messagebroker|topology"}[10m]))
        > 0.05
      for: 15m
      labels:
        severity: warning
    - alert: TurnstoneAdminSlow
      annotations:
        description: One batch in a hundred takes {{ $value | humanizeDuration }}
          or more.
        runbook_url: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks/TurnstoneAdminSlow.md
        summary: Admin APIs of brokers respond slowly
      expr: histogram_quantile(0.99, sum by (le) (rate(turnstone_operator_admin_request_seconds_bucket{path="/v1/apply"}[10m])))
        > 5
      for: 15m
      labels:
        severity: warning
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-system.turnstone-operator
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username == 'system:serviceaccount:turnstone-system:turnstone-operator'
    name: operator
  - expression: '!request.?dryRun.orValue(false)'
    name: writes
  matchConstraints:
    excludeResourceRules:
    - apiGroups:
      - messaging.turnstone.dev
      - coordination.k8s.io
      - authentication.k8s.io
      - authorization.k8s.io
      apiVersions:
      - '*'
      operations:
      - '*'
      resources:
      - '*'
    - apiGroups:
      - ""
      - events.k8s.io
      apiVersions:
      - '*'
      operations:
      - '*'
      resources:
      - events
    resourceRules:
    - apiGroups:
      - '*'
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*'
      - pods/eviction
  validations:
  - expression: 'variables.evicts || (request.operation == ''CREATE'' ? variables.isOwn
      : variables.wasOwn)'
    message: the operator may write only objects with the label app.kubernetes.io/managed-by=turnstone-operator;
      add the label to an object that is meant for a broker
    reason: Forbidden
  - expression: '!variables.evicts || request.name.matches(''-[0-4]$'')'
    message: the operator may evict only pods that are named like the pods of a broker
    reason: Forbidden
  - expression: request.resource.resource != 'secrets' || object == null || object.?type.orValue('')
      != 'kubernetes.io/service-account-token'
    message: the operator may not request the token of a ServiceAccount
    reason: Forbidden
  variables:
  - expression: request.?subResource.orValue('') == 'eviction'
    name: evicts
  - expression: oldObject != null && ( oldObject.metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('')
      == 'turnstone-operator' || oldObject.metadata.?ownerReferences.orValue([]).exists(r,
      r.apiVersion.startsWith('messaging.turnstone.dev/')))
    name: wasOwn
  - expression: object != null && ( object.metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('')
      == 'turnstone-operator' || object.metadata.?ownerReferences.orValue([]).exists(r,
      r.apiVersion.startsWith('messaging.turnstone.dev/')))
    name: isOwn
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/instance: turnstone-operator
    app.kubernetes.io/name: turnstone-operator
  name: turnstone-system.turnstone-operator
spec:
  policyName: turnstone-system.turnstone-operator
  validationActions:
  - Deny
