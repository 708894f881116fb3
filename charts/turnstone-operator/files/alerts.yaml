# Rules for Prometheus. The chart puts them into a PrometheusRule and gives each alert the address of its page in
# docs/runbooks. Metrics of brokers carry the labels namespace, broker and pod, which the chart's PodMonitors give them.
groups:
- name: turnstone-brokers
  rules:
  - alert: TurnstoneDiskFull
    expr: turnstone_alarm_disk == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The disk of broker {{ $labels.namespace }}/{{ $labels.broker }} is full
      description: Publishers of stored messages are blocked until space is free. Consumers continue.
  - alert: TurnstoneMemoryFull
    expr: turnstone_alarm_memory == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Transient messages fill the memory of broker {{ $labels.namespace }}/{{ $labels.broker }}
      description: Publishers are blocked until consumers have removed messages.
  - alert: TurnstoneMemoryRefusals
    expr: sum by (namespace, broker, kind) (rate(turnstone_memory_refusals_total[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} refuses requests for lack of memory
      description: "{{ $value | humanize }} per second, of the kind {{ $labels.kind }}. turnstone_memory_largest_bytes says who holds the memory."
  - alert: TurnstoneDiskSlow
    expr: histogram_quantile(0.99, sum by (namespace, broker, pod, le) (rate(turnstone_journal_sync_seconds_bucket[5m]))) > 0.5
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The disk of pod {{ $labels.namespace }}/{{ $labels.pod }} is slow
      description: One write in a hundred takes {{ $value | humanizeDuration }} or more, and confirms wait for it.
  - alert: TurnstoneDiskHangs
    expr: turnstone_journal_sync_pending_seconds > 5
    for: 0s
    labels: {severity: critical}
    annotations:
      summary: The disk of pod {{ $labels.namespace }}/{{ $labels.pod }} does not respond
      description: A write has taken {{ $value | humanizeDuration }} so far; after 30 seconds the broker exits and is restarted.
  - alert: TurnstoneBrokerStuck
    expr: turnstone_stuck_components > 0
    for: 0s
    labels: {severity: critical}
    annotations:
      summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} is stuck
      description: Its log names the component and has the stacks. Kubernetes restarts the pod unless it continues.
  - alert: TurnstoneBacklogGrows
    expr: >-
      sum by (namespace, broker) (turnstone_queue_messages_ready) > 100000
      and sum by (namespace, broker) (turnstone_queue_messages_ready) > sum by (namespace, broker) (turnstone_queue_messages_ready offset 30m)
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value | humanize }} messages wait in broker {{ $labels.namespace }}/{{ $labels.broker }}, and the number grows"
      description: Consumers are too slow or not connected.
  - alert: TurnstoneBacklogLarge
    # Each pod reports the backlog, and only the consumer's pod knows the consumer.
    expr: >-
      max by (namespace, broker, vhost, queue, consumer) (turnstone_backlog_fill_ratio{consumer!=""})
      or on (namespace, broker, vhost, queue) max by (namespace, broker, vhost, queue) (turnstone_backlog_fill_ratio)
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: Queue {{ $labels.queue }} of broker {{ $labels.namespace }}/{{ $labels.broker }} has used {{ $value | humanizePercentage }} of its share
      description: Its publishers wait at 100%. Its consumer is {{ or $labels.consumer "absent" }}.
  - alert: TurnstoneLinkDown
    # The series of a link move between pods with it, and can be missing for one scrape.
    expr: max by (namespace, broker, vhost, link) (max_over_time(turnstone_link_retrying[1m])) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Link {{ $labels.link }} in virtual host {{ $labels.vhost }} of broker {{ $labels.namespace }}/{{ $labels.broker }} moves no messages
      description: It cannot reach an end, or its target refuses messages.
  - alert: TurnstoneRuleFails
    expr: >-
      max by (namespace, broker, vhost, rule) (max_over_time(turnstone_rule_retrying[1m])) == 1
      or sum by (namespace, broker, vhost, rule) (rate(turnstone_rule_unhandled_total[5m]) + rate(turnstone_rule_dropped_total[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Rule {{ $labels.rule }} in virtual host {{ $labels.vhost }} of broker {{ $labels.namespace }}/{{ $labels.broker }} is stuck or loses messages
      description: It tries an action again and again, fails without an error action, or its queue overflows.
  - alert: TurnstoneLinkLagGrows
    expr: >-
      max by (namespace, broker, vhost, link) (turnstone_link_lag_messages) > 10000
      and max by (namespace, broker, vhost, link) (turnstone_link_lag_messages) > max by (namespace, broker, vhost, link) (turnstone_link_lag_messages offset 10m)
      unless max by (namespace, broker, vhost, link) (turnstone_link_paused + turnstone_link_retrying) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value | humanize }} messages wait for link {{ $labels.link }} of broker {{ $labels.namespace }}/{{ $labels.broker }}, and the number grows"
      description: The link runs, and is slower than the publishers at its source.
  - alert: TurnstoneQueueWithoutConsumers
    # The series of a queue move between pods with its leader, and can be missing for one scrape.
    expr: >-
      max by (namespace, broker, vhost, queue) (max_over_time(turnstone_queue_ready[2m])) > 0
      unless max by (namespace, broker, vhost, queue) (max_over_time(turnstone_queue_consumers[2m])) > 0
    for: 1h
    labels: {severity: info}
    annotations:
      summary: Queue {{ $labels.queue }} of broker {{ $labels.namespace }}/{{ $labels.broker }} has messages and no consumers
      description: "{{ $value | humanize }} messages wait in it (virtual host {{ $labels.vhost }})."
  - alert: TurnstoneMessagesOverflow
    expr: sum by (namespace, broker) (rate(turnstone_messages_overflowed_total[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} drops messages because queues are full
      description: "{{ $value | humanize }} messages per second are dropped because a queue, or the queue of an MQTT session, is full."
  - alert: TurnstoneMessagesSetAside
    expr: sum by (namespace, broker) (turnstone_messages_set_aside + turnstone_dead_letters_pending) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} has set messages aside
      description: "{{ $value | humanize }} messages could not be passed on, and wait until they are returned or discarded."
  - alert: TurnstoneCertificateEnds
    expr: turnstone_tls_certificate_not_after_seconds > 0 and turnstone_tls_certificate_not_after_seconds - time() < 7 * 86400
    for: 1h
    labels: {severity: critical}
    annotations:
      summary: The certificate of broker {{ $labels.namespace }}/{{ $labels.broker }} ends within a week
      description: It should have been renewed before. Clients will refuse the broker.
  - alert: TurnstoneReloadFails
    expr: increase(turnstone_reload_failures_total[15m]) > 0
    for: 0s
    labels: {severity: warning}
    annotations:
      summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} cannot load its new configuration or certificate
      description: The previous one stays in use. The broker's log has the reason.
  - alert: TurnstoneLoginsFail
    expr: sum by (namespace, broker) (rate(turnstone_authentication_failures_total[5m])) > 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Logins at broker {{ $labels.namespace }}/{{ $labels.broker }} fail
      description: "{{ $value | humanize }} per second: a client with an old password, or an attacker who guesses passwords."
  - alert: TurnstoneConnectionsRefused
    expr: sum by (namespace, broker) (rate(turnstone_sockets_refused_total[5m])) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} has reached its limit of connections
      description: New ones are closed at once, {{ $value | humanize }} per second.
  - alert: TurnstoneBrokerRestarts
    expr: changes(process_start_time_seconds[1h]) > 2 and on (namespace, pod) turnstone_build_info
    for: 0s
    labels: {severity: warning}
    annotations:
      summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} was started {{ $value }} times within an hour
      description: Its log and that of the previous container have the reason.
- name: turnstone-clusters
  rules:
  - alert: TurnstoneNoQuorum
    expr: max by (namespace, broker) (turnstone_cluster_lease) == 0 unless max by (namespace, broker) (turnstone_stuck_components) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Broker {{ $labels.namespace }}/{{ $labels.broker }} has no quorum, and serves no clients
      description: Bring back the pods that are down or cut off, and keep their volumes. kubectl turnstone status -n {{ $labels.namespace }} {{ $labels.broker }} names them.
  - alert: TurnstoneMemberDown
    # A member that is cut off misses all others: only one that no other hears is down.
    expr: max by (namespace, broker, member) (turnstone_peer_responds) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Member {{ $labels.member }} of broker {{ $labels.namespace }}/{{ $labels.broker }} does not respond
      description: Bring its pod back, and stop no other meanwhile. kubectl turnstone status -n {{ $labels.namespace }} {{ $labels.broker }} says why it is down.
  - alert: TurnstoneMemberBehind
    # Groups without a leader count as behind, too.
    expr: turnstone_cluster_groups_behind > turnstone_cluster_groups_leaderless
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Pod {{ $labels.pod }} of broker {{ $labels.namespace }}/{{ $labels.broker }} does not keep up
      description: It is behind in {{ $value }} raft groups. Unless it copies the data to a new volume, check its disk, CPU and network, and stop no other pod.
  - alert: TurnstoneMemberDiskFull
    expr: max by (namespace, broker) (turnstone_cluster_disks_full) > 0 unless max by (namespace, broker) (turnstone_alarm_disk) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: The disk of a member of broker {{ $labels.namespace }}/{{ $labels.broker }} is full
      description: The other members still store messages, and their disks may be next. Raise spec.storage.size.
  - alert: TurnstoneLeaseLost
    # A pod's own count leaves out crashes, which have other alerts.
    expr: sum by (namespace, broker, pod) (increase(turnstone_cluster_leases_lost_total[10m])) > 0
    for: 0s
    labels: {severity: warning}
    annotations:
      summary: Pod {{ $labels.pod }} of broker {{ $labels.namespace }}/{{ $labels.broker }} has lost its lease
      description: Its clients have waited, or were disconnected after 10 seconds. Check its CPU, its node and the network.
  - alert: TurnstoneClusterSlowedDown
    expr: max by (namespace, broker) (turnstone_cluster_slowdown) > 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: A member of broker {{ $labels.namespace }}/{{ $labels.broker }} lacks processor time
      description: The cluster takes {{ $value }} times as long to notice a lost member. Give the pods more CPU.
  - alert: TurnstoneDataDamaged
    expr: max by (namespace, broker, pod) (turnstone_damaged_files) > 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: Pod {{ $labels.pod }} of broker {{ $labels.namespace }}/{{ $labels.broker }} has damaged data
      description: It cannot replace {{ $value }} files. Its log names them, and the queues whose messages cannot be read.
  - alert: TurnstoneReplicasDiffer
    expr: sum by (namespace, broker) (increase(turnstone_replica_mismatches_total[2h])) > 0
    for: 0s
    labels: {severity: critical}
    annotations:
      summary: The replicas of broker {{ $labels.namespace }}/{{ $labels.broker }} differ
      description: Their states differ after the same entry of the log. The log of the leader names the members.
  - alert: TurnstoneClockSkew
    # A member with a wrong clock sees all others as wrong.
    expr: min by (namespace, broker, member) (abs(turnstone_clock_skew_seconds)) > 0.5
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The clock of member {{ $labels.member }} of broker {{ $labels.namespace }}/{{ $labels.broker }} is wrong
      description: It differs from all others by {{ $value | humanizeDuration }} or more. Repair the time synchronization of its node.
- name: turnstone-operator
  rules:
  - alert: TurnstoneOperatorAbsent
    expr: absent(turnstone_operator_build_info)
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: The Turnstone operator is not running
      description: Brokers continue to serve, but objects are not reconciled and certificates are not renewed.
  - alert: TurnstoneBrokerNotReady
    expr: max by (broker_namespace, broker, reason) (turnstone_operator_broker_ready{reason!~"Hibernated|Scaling|Rolling|Degraded|UpgradeRequired"}) == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "MessageBroker {{ $labels.broker_namespace }}/{{ $labels.broker }} is not Ready: {{ $labels.reason }}"
      description: kubectl -n {{ $labels.broker_namespace }} describe messagebroker {{ $labels.broker }} says more.
  - alert: TurnstoneBrokerDegraded
    expr: max by (broker_namespace, broker) (turnstone_operator_broker_ready{reason=~"Scaling|Rolling|Degraded|UpgradeRequired"}) == 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: MessageBroker {{ $labels.broker_namespace }}/{{ $labels.broker }} serves clients, but has not been Ready for half an hour
      description: A change is stuck, or a pod is missing. kubectl turnstone status -n {{ $labels.broker_namespace }} {{ $labels.broker }} says what it waits for.
  - alert: TurnstoneBackupFails
    expr: max by (broker_namespace, broker) (turnstone_operator_backup_succeeded) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Backups of MessageBroker {{ $labels.broker_namespace }}/{{ $labels.broker }} fail
      description: The conditions BackupSucceeded and BackupVerified have the reason. The broker itself works.
  - alert: TurnstoneObjectsStalled
    expr: sum by (kind, reason) (turnstone_operator_objects{state="stalled"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} objects of kind {{ $labels.kind }} are stalled: {{ $labels.reason }}"
      description: They need a change by a user. kubectl get turnstone -A lists them.
  - alert: TurnstoneObjectsWait
    expr: sum by (kind, reason) (turnstone_operator_objects{state=~"reconciling|unknown"}) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} objects of kind {{ $labels.kind }} are not Ready for half an hour: {{ $labels.reason }}"
      description: They wait for something that is missing. kubectl get turnstone -A lists them.
  - alert: TurnstoneReconciliationsFail
    expr: sum by (controller) (rate(controller_runtime_reconcile_errors_total{controller=~"messagebroker|topology"}[10m])) > 0.05
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Reconciliations of {{ $labels.controller }} fail
      description: "{{ $value | humanize }} per second, usually because the Kubernetes API does not respond or denies access. The operator's log has the errors."
  - alert: TurnstoneAdminSlow
    expr: histogram_quantile(0.99, sum by (le) (rate(turnstone_operator_admin_request_seconds_bucket{path="/v1/apply"}[10m]))) > 5
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Admin APIs of brokers respond slowly
      description: One batch in a hundred takes {{ $value | humanizeDuration }} or more.
