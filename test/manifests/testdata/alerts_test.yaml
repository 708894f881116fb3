# Read by promtool: when each alert of the chart fires, its text, and when it does not.
rule_files:
- ../../../charts/turnstone-operator/files/alerts.yaml
evaluation_interval: 1m
tests:
- name: TurnstoneDiskFull
  interval: 1m
  input_series:
  - {series: 'turnstone_alarm_disk{namespace="n",broker="b",pod="b-0"}', values: '0 0 1x5 0x5'}
  alert_rule_test:
  - {eval_time: 1m, alertname: TurnstoneDiskFull, exp_alerts: []}
  - {eval_time: 2m, alertname: TurnstoneDiskFull, exp_alerts: []}
  - {eval_time: 9m, alertname: TurnstoneDiskFull, exp_alerts: []}
  - eval_time: 4m
    alertname: TurnstoneDiskFull
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: critical}
      exp_annotations:
        summary: 'The disk of broker n/b is full'
        description: 'Publishers of stored messages are blocked until space is free. Consumers continue.'
- name: TurnstoneMemoryFull
  interval: 1m
  input_series:
  - {series: 'turnstone_alarm_memory{namespace="n",broker="b",pod="b-0"}', values: '1x10 0x5'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneMemoryFull, exp_alerts: []}
  - {eval_time: 12m, alertname: TurnstoneMemoryFull, exp_alerts: []}
  - eval_time: 6m
    alertname: TurnstoneMemoryFull
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: warning}
      exp_annotations:
        summary: 'Transient messages fill the memory of broker n/b'
        description: 'Publishers are blocked until consumers have removed messages.'
- name: TurnstoneMemoryRefusals
  interval: 1m
  input_series:
  - {series: 'turnstone_memory_refusals_total{namespace="n",broker="b",pod="b-0",kind="sessions"}', values: '0+60x30'}
  - {series: 'turnstone_memory_refusals_total{namespace="n",broker="b",pod="b-1",kind="sessions"}', values: '0+60x30'}
  - {series: 'turnstone_memory_refusals_total{namespace="n",broker="b",pod="b-0",kind="requests"}', values: '0 500x29'}
  alert_rule_test:
  - {eval_time: 5m, alertname: TurnstoneMemoryRefusals, exp_alerts: []}
  - eval_time: 12m
    alertname: TurnstoneMemoryRefusals
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, kind: sessions, severity: warning}
      exp_annotations:
        summary: 'Broker n/b refuses requests for lack of memory'
        description: '2 per second, of the kind sessions. turnstone_memory_largest_bytes says who holds the memory.'
- name: TurnstoneDiskSlow
  interval: 1m
  input_series:
  - {series: 'turnstone_journal_sync_seconds_bucket{namespace="n",broker="b",pod="b-0",le="0.1"}', values: '0+10x60'}
  - {series: 'turnstone_journal_sync_seconds_bucket{namespace="n",broker="b",pod="b-0",le="1"}', values: '0+100x60'}
  - {series: 'turnstone_journal_sync_seconds_bucket{namespace="n",broker="b",pod="b-0",le="+Inf"}', values: '0+100x60'}
  - {series: 'turnstone_journal_sync_seconds_bucket{namespace="n",broker="fast",pod="fast-0",le="0.1"}', values: '0+100x60'}
  - {series: 'turnstone_journal_sync_seconds_bucket{namespace="n",broker="fast",pod="fast-0",le="1"}', values: '0+100x60'}
  - {series: 'turnstone_journal_sync_seconds_bucket{namespace="n",broker="fast",pod="fast-0",le="+Inf"}', values: '0+100x60'}
  alert_rule_test:
  - {eval_time: 8m, alertname: TurnstoneDiskSlow, exp_alerts: []}
  - eval_time: 20m
    alertname: TurnstoneDiskSlow
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: warning}
      exp_annotations:
        summary: 'The disk of pod n/b-0 is slow'
        description: 'One write in a hundred takes 990ms or more, and confirms wait for it.'
- name: TurnstoneDiskHangs
  interval: 1m
  input_series:
  - {series: 'turnstone_journal_sync_pending_seconds{namespace="n",broker="b",pod="b-0"}', values: '0.1 4 12 0'}
  alert_rule_test:
  - {eval_time: 1m, alertname: TurnstoneDiskHangs, exp_alerts: []}
  - {eval_time: 3m, alertname: TurnstoneDiskHangs, exp_alerts: []}
  - eval_time: 2m
    alertname: TurnstoneDiskHangs
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: critical}
      exp_annotations:
        summary: 'The disk of pod n/b-0 does not respond'
        description: 'A write has taken 12s so far; after 30 seconds the broker exits and is restarted.'
- name: TurnstoneBrokerStuck
  interval: 1m
  input_series:
  - {series: 'turnstone_stuck_components{namespace="n",broker="b",pod="b-0"}', values: '0 0 3x3 0x5'}
  - {series: 'turnstone_cluster_lease{namespace="n",broker="b",pod="b-1"}', values: '1 1 0x3 1x5'}
  alert_rule_test:
  - {eval_time: 1m, alertname: TurnstoneBrokerStuck, exp_alerts: []}
  - {eval_time: 7m, alertname: TurnstoneBrokerStuck, exp_alerts: []}
  - {eval_time: 5m, alertname: TurnstoneNoQuorum, exp_alerts: []}
  - eval_time: 2m
    alertname: TurnstoneBrokerStuck
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: critical}
      exp_annotations:
        summary: 'Pod n/b-0 is stuck'
        description: 'Its log names the component and has the stacks. Kubernetes restarts the pod unless it continues.'
- name: TurnstoneBacklogGrows
  interval: 1m
  input_series:
  - {series: 'turnstone_queue_messages_ready{namespace="n",broker="b",pod="b-0"}', values: '200000+1000x100'}
  - {series: 'turnstone_queue_messages_ready{namespace="n",broker="full",pod="full-0"}', values: '200000x100'}
  - {series: 'turnstone_queue_messages_ready{namespace="n",broker="small",pod="small-0"}', values: '10+10x100'}
  # A constant backlog whose leader moves to a pod that has just started.
  - {series: 'turnstone_queue_messages_ready{namespace="n",broker="moved",pod="moved-0"}', values: '200000x24 stale'}
  - {series: 'turnstone_queue_messages_ready{namespace="n",broker="moved",pod="moved-1"}', values: '_x24 0 200000x75'}
  alert_rule_test:
  - {eval_time: 20m, alertname: TurnstoneBacklogGrows, exp_alerts: []}
  - {eval_time: 52m, alertname: TurnstoneBacklogGrows, exp_alerts: []}
  - eval_time: 60m
    alertname: TurnstoneBacklogGrows
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: '260k messages wait in broker n/b, and the number grows'
        description: 'Consumers are too slow or not connected.'
- name: TurnstoneBacklogLarge
  interval: 1m
  input_series:
  - {series: 'turnstone_backlog_fill_ratio{namespace="n",broker="b",pod="b-0",vhost="/",queue="q",consumer="worker"}', values: '0.6x10'}
  - {series: 'turnstone_backlog_fill_ratio{namespace="n",broker="b",pod="b-1",vhost="/",queue="q"}', values: '0.6x10'}
  - {series: 'turnstone_backlog_fill_ratio{namespace="n",broker="b",pod="b-1",vhost="/",queue="alone"}', values: '1x10'}
  alert_rule_test:
  - {eval_time: 1m, alertname: TurnstoneBacklogLarge, exp_alerts: []}
  - eval_time: 5m
    alertname: TurnstoneBacklogLarge
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, vhost: /, queue: q, consumer: worker, severity: warning}
      exp_annotations:
        summary: 'Queue q of broker n/b has used 60% of its share'
        description: 'Its publishers wait at 100%. Its consumer is worker.'
    - exp_labels: {namespace: n, broker: b, vhost: /, queue: alone, severity: warning}
      exp_annotations:
        summary: 'Queue alone of broker n/b has used 100% of its share'
        description: 'Its publishers wait at 100%. Its consumer is absent.'
- name: TurnstoneLinkDown
  interval: 1m
  input_series:
  # It moves to another pod, and fails there too.
  - {series: 'turnstone_link_retrying{namespace="n",broker="b",pod="b-0",vhost="/",link="down"}', values: '1x2 stale'}
  - {series: 'turnstone_link_retrying{namespace="n",broker="b",pod="b-1",vhost="/",link="down"}', values: '_x3 1x20'}
  - {series: 'turnstone_link_retrying{namespace="n",broker="b",pod="b-0",vhost="/",link="brief"}', values: '0 1 1 0x20'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneLinkDown, exp_alerts: []}
  - eval_time: 7m
    alertname: TurnstoneLinkDown
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, vhost: /, link: down, severity: warning}
      exp_annotations:
        summary: 'Link down in virtual host / of broker n/b moves no messages'
        description: 'It cannot reach an end, or its target refuses messages.'
- name: TurnstoneRuleFails
  interval: 1m
  input_series:
  - {series: 'turnstone_rule_unhandled_total{namespace="n",broker="b",pod="b-0",vhost="/",rule="losing"}', values: '0+5x30'}
  - {series: 'turnstone_rule_dropped_total{namespace="n",broker="b",pod="b-0",vhost="/",rule="losing"}', values: '0x30'}
  - {series: 'turnstone_rule_unhandled_total{namespace="n",broker="b",pod="b-0",vhost="/",rule="once"}', values: '0 1x30'}
  - {series: 'turnstone_rule_dropped_total{namespace="n",broker="b",pod="b-0",vhost="/",rule="once"}', values: '0x30'}
  alert_rule_test:
  - {eval_time: 9m, alertname: TurnstoneRuleFails, exp_alerts: []}
  - eval_time: 15m
    alertname: TurnstoneRuleFails
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, vhost: /, rule: losing, severity: warning}
      exp_annotations:
        summary: 'Rule losing in virtual host / of broker n/b is stuck or loses messages'
        description: 'It tries an action again and again, fails without an error action, or its queue overflows.'
- name: TurnstoneLinkLagGrows
  interval: 1m
  input_series:
  - {series: 'turnstone_link_lag_messages{namespace="n",broker="b",pod="b-0",vhost="/",link="slow"}', values: '20000+1000x60'}
  - {series: 'turnstone_link_lag_messages{namespace="n",broker="b",pod="b-0",vhost="/",link="draining"}', values: '90000-1000x60'}
  - {series: 'turnstone_link_lag_messages{namespace="n",broker="b",pod="b-0",vhost="/",link="paused"}', values: '20000+1000x60'}
  - {series: 'turnstone_link_paused{namespace="n",broker="b",pod="b-0",vhost="/",link="paused"}', values: '1x60'}
  - {series: 'turnstone_link_retrying{namespace="n",broker="b",pod="b-0",vhost="/",link="paused"}', values: '0x60'}
  alert_rule_test:
  - {eval_time: 30m, alertname: TurnstoneLinkLagGrows, exp_alerts: []}
  - eval_time: 50m
    alertname: TurnstoneLinkLagGrows
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, vhost: /, link: slow, severity: warning}
      exp_annotations:
        summary: '70k messages wait for link slow of broker n/b, and the number grows'
        description: 'The link runs, and is slower than the publishers at its source.'
- name: TurnstoneQueueWithoutConsumers
  interval: 1m
  input_series:
  # Its leader moves after half an hour.
  - {series: 'turnstone_queue_ready{namespace="n",broker="b",pod="b-0",vhost="/",queue="alone"}', values: '5x29 stale'}
  - {series: 'turnstone_queue_ready{namespace="n",broker="b",pod="b-1",vhost="/",queue="alone"}', values: '_x31 5x70'}
  - {series: 'turnstone_queue_consumers{namespace="n",broker="b",pod="b-0",vhost="/",queue="alone"}', values: '0x100'}
  - {series: 'turnstone_queue_ready{namespace="n",broker="b",pod="b-0",vhost="/",queue="read"}', values: '5x100'}
  - {series: 'turnstone_queue_consumers{namespace="n",broker="b",pod="b-0",vhost="/",queue="read"}', values: '1x100'}
  - {series: 'turnstone_queue_ready{namespace="n",broker="b",pod="b-0",vhost="/",queue="empty"}', values: '0x100'}
  - {series: 'turnstone_queue_consumers{namespace="n",broker="b",pod="b-0",vhost="/",queue="empty"}', values: '0x100'}
  alert_rule_test:
  - {eval_time: 50m, alertname: TurnstoneQueueWithoutConsumers, exp_alerts: []}
  - eval_time: 70m
    alertname: TurnstoneQueueWithoutConsumers
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, vhost: /, queue: alone, severity: info}
      exp_annotations:
        summary: 'Queue alone of broker n/b has messages and no consumers'
        description: '5 messages wait in it (virtual host /).'
- name: TurnstoneMessagesOverflow
  interval: 1m
  input_series:
  - {series: 'turnstone_messages_overflowed_total{namespace="n",broker="b",pod="b-0"}', values: '0+60x30 1800x30'}
  alert_rule_test:
  - {eval_time: 8m, alertname: TurnstoneMessagesOverflow, exp_alerts: []}
  - {eval_time: 40m, alertname: TurnstoneMessagesOverflow, exp_alerts: []}
  - eval_time: 15m
    alertname: TurnstoneMessagesOverflow
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'Broker n/b drops messages because queues are full'
        description: '1 messages per second are dropped because a queue, or the queue of an MQTT session, is full.'
- name: TurnstoneMessagesSetAside
  interval: 1m
  input_series:
  - {series: 'turnstone_messages_set_aside{namespace="n",broker="b",pod="b-0"}', values: '2x20 0x20'}
  - {series: 'turnstone_dead_letters_pending{namespace="n",broker="b",pod="b-0"}', values: '3x20 0x20'}
  alert_rule_test:
  - {eval_time: 8m, alertname: TurnstoneMessagesSetAside, exp_alerts: []}
  - {eval_time: 30m, alertname: TurnstoneMessagesSetAside, exp_alerts: []}
  - eval_time: 15m
    alertname: TurnstoneMessagesSetAside
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'Broker n/b has set messages aside'
        description: '5 messages could not be passed on, and wait until they are returned or discarded.'
- name: TurnstoneCertificateEnds
  interval: 1m
  input_series:
  - {series: 'turnstone_tls_certificate_not_after_seconds{namespace="n",broker="b",pod="b-0"}', values: '86400x200'}
  - {series: 'turnstone_tls_certificate_not_after_seconds{namespace="n",broker="new",pod="new-0"}', values: '8640000x200'}
  - {series: 'turnstone_tls_certificate_not_after_seconds{namespace="n",broker="none",pod="none-0"}', values: '0x200'}
  alert_rule_test:
  - {eval_time: 50m, alertname: TurnstoneCertificateEnds, exp_alerts: []}
  - eval_time: 70m
    alertname: TurnstoneCertificateEnds
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: critical}
      exp_annotations:
        summary: 'The certificate of broker n/b ends within a week'
        description: 'It should have been renewed before. Clients will refuse the broker.'
- name: TurnstoneReloadFails
  interval: 1m
  input_series:
  - {series: 'turnstone_reload_failures_total{namespace="n",broker="b",pod="b-0"}', values: '0x5 1x40'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneReloadFails, exp_alerts: []}
  - {eval_time: 40m, alertname: TurnstoneReloadFails, exp_alerts: []}
  - eval_time: 10m
    alertname: TurnstoneReloadFails
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: warning}
      exp_annotations:
        summary: 'Broker n/b cannot load its new configuration or certificate'
        description: 'The previous one stays in use. The broker''s log has the reason.'
- name: TurnstoneLoginsFail
  interval: 1m
  input_series:
  - {series: 'turnstone_authentication_failures_total{namespace="n",broker="b",pod="b-0"}', values: '0+300x30'}
  - {series: 'turnstone_authentication_failures_total{namespace="n",broker="few",pod="few-0"}', values: '0+5x30'}
  alert_rule_test:
  - {eval_time: 8m, alertname: TurnstoneLoginsFail, exp_alerts: []}
  - eval_time: 20m
    alertname: TurnstoneLoginsFail
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'Logins at broker n/b fail'
        description: '5 per second: a client with an old password, or an attacker who guesses passwords.'
- name: TurnstoneConnectionsRefused
  interval: 1m
  input_series:
  - {series: 'turnstone_sockets_refused_total{namespace="n",broker="b",pod="b-0"}', values: '0+120x30'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneConnectionsRefused, exp_alerts: []}
  - eval_time: 10m
    alertname: TurnstoneConnectionsRefused
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'Broker n/b has reached its limit of connections'
        description: 'New ones are closed at once, 2 per second.'
- name: TurnstoneBrokerRestarts
  interval: 1m
  input_series:
  - {series: 'process_start_time_seconds{namespace="n",broker="b",pod="b-0"}', values: '1x10 2x10 3x10 4x100'}
  - {series: 'turnstone_build_info{namespace="n",broker="b",pod="b-0",version="1"}', values: '1x200'}
  - {series: 'process_start_time_seconds{namespace="n",pod="other"}', values: '1x10 2x10 3x10 4x100'}
  alert_rule_test:
  - {eval_time: 20m, alertname: TurnstoneBrokerRestarts, exp_alerts: []}
  - {eval_time: 120m, alertname: TurnstoneBrokerRestarts, exp_alerts: []}
  - eval_time: 40m
    alertname: TurnstoneBrokerRestarts
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: warning}
      exp_annotations:
        summary: 'Pod n/b-0 was started 3 times within an hour'
        description: 'Its log and that of the previous container have the reason.'
- name: TurnstoneNoQuorum
  interval: 1m
  input_series:
  - {series: 'turnstone_cluster_lease{namespace="n",broker="b",pod="b-0"}', values: '1x4 0x5 1x5'}
  - {series: 'turnstone_cluster_lease{namespace="n",broker="b",pod="b-1"}', values: '0x15'}
  - {series: 'turnstone_cluster_lease{namespace="n",broker="cut",pod="cut-0"}', values: '0x15'}
  - {series: 'turnstone_cluster_lease{namespace="n",broker="cut",pod="cut-1"}', values: '1x15'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneNoQuorum, exp_alerts: []}
  - {eval_time: 5m, alertname: TurnstoneNoQuorum, exp_alerts: []}
  - {eval_time: 12m, alertname: TurnstoneNoQuorum, exp_alerts: []}
  - eval_time: 7m
    alertname: TurnstoneNoQuorum
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: critical}
      exp_annotations:
        summary: 'Broker n/b has no quorum, and serves no clients'
        description: 'Bring back the pods that are down or cut off, and keep their volumes. kubectl turnstone status -n n b names them.'
- name: TurnstoneMemberDown
  interval: 1m
  input_series:
  - {series: 'turnstone_peer_responds{namespace="n",broker="b",pod="b-0",member="b-1"}', values: '1x20'}
  - {series: 'turnstone_peer_responds{namespace="n",broker="b",pod="b-0",member="b-2"}', values: '1 0 0 1 0x10 1x5'}
  - {series: 'turnstone_peer_responds{namespace="n",broker="b",pod="b-1",member="b-0"}', values: '1x20'}
  - {series: 'turnstone_peer_responds{namespace="n",broker="b",pod="b-1",member="b-2"}', values: '1 0 0 1 0x10 1x5'}
  - {series: 'turnstone_peer_responds{namespace="n",broker="b",pod="b-2",member="b-0"}', values: '1 0 0 1 0x10 1x5'}
  - {series: 'turnstone_peer_responds{namespace="n",broker="b",pod="b-2",member="b-1"}', values: '1 0 0 1 0x10 1x5'}
  alert_rule_test:
  - {eval_time: 2m, alertname: TurnstoneMemberDown, exp_alerts: []}
  - {eval_time: 8m, alertname: TurnstoneMemberDown, exp_alerts: []}
  - {eval_time: 16m, alertname: TurnstoneMemberDown, exp_alerts: []}
  - eval_time: 10m
    alertname: TurnstoneMemberDown
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, member: b-2, severity: warning}
      exp_annotations:
        summary: 'Member b-2 of broker n/b does not respond'
        description: 'Bring its pod back, and stop no other meanwhile. kubectl turnstone status -n n b says why it is down.'
- name: TurnstoneMemberBehind
  interval: 1m
  input_series:
  - {series: 'turnstone_cluster_groups_behind{namespace="n",broker="b",pod="b-0"}', values: '3x15 0x5'}
  - {series: 'turnstone_cluster_groups_leaderless{namespace="n",broker="b",pod="b-0"}', values: '0x20'}
  - {series: 'turnstone_cluster_groups_behind{namespace="n",broker="b",pod="b-1"}', values: '17x20'}
  - {series: 'turnstone_cluster_groups_leaderless{namespace="n",broker="b",pod="b-1"}', values: '17x20'}
  alert_rule_test:
  - {eval_time: 9m, alertname: TurnstoneMemberBehind, exp_alerts: []}
  - {eval_time: 17m, alertname: TurnstoneMemberBehind, exp_alerts: []}
  - eval_time: 12m
    alertname: TurnstoneMemberBehind
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: warning}
      exp_annotations:
        summary: 'Pod b-0 of broker n/b does not keep up'
        description: 'It is behind in 3 raft groups. Unless it copies the data to a new volume, check its disk, CPU and network, and stop no other pod.'
- name: TurnstoneMemberDiskFull
  interval: 1m
  input_series:
  - {series: 'turnstone_cluster_disks_full{namespace="n",broker="b",pod="b-0"}', values: '0 1x5 2x5'}
  - {series: 'turnstone_cluster_disks_full{namespace="n",broker="b",pod="b-1"}', values: '0 1x5 2x5'}
  - {series: 'turnstone_alarm_disk{namespace="n",broker="b",pod="b-0"}', values: '0x6 1x5'}
  alert_rule_test:
  - {eval_time: 1m, alertname: TurnstoneMemberDiskFull, exp_alerts: []}
  - {eval_time: 9m, alertname: TurnstoneMemberDiskFull, exp_alerts: []}
  - eval_time: 4m
    alertname: TurnstoneMemberDiskFull
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'The disk of a member of broker n/b is full'
        description: 'The other members still store messages, and their disks may be next. Raise spec.storage.size.'
- name: TurnstoneLeaseLost
  interval: 1m
  input_series:
  - {series: 'turnstone_cluster_leases_lost_total{namespace="n",broker="b",pod="b-0"}', values: '0x5 1x20'}
  - {series: 'turnstone_cluster_leases_lost_total{namespace="n",broker="b",pod="b-1"}', values: '3x5 0x20'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneLeaseLost, exp_alerts: []}
  - eval_time: 7m
    alertname: TurnstoneLeaseLost
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: warning}
      exp_annotations:
        summary: 'Pod b-0 of broker n/b has lost its lease'
        description: 'Its clients have waited, or were disconnected after 10 seconds. Check its CPU, its node and the network.'
  - {eval_time: 20m, alertname: TurnstoneLeaseLost, exp_alerts: []}
- name: TurnstoneClusterSlowedDown
  interval: 1m
  input_series:
  - {series: 'turnstone_cluster_slowdown{namespace="n",broker="b",pod="b-0"}', values: '1 4x15'}
  - {series: 'turnstone_cluster_slowdown{namespace="n",broker="b",pod="b-1"}', values: '1 3x15'}
  - {series: 'turnstone_cluster_slowdown{namespace="n",broker="brief",pod="brief-0"}', values: '1 8x3 1x11'}
  alert_rule_test:
  - {eval_time: 3m, alertname: TurnstoneClusterSlowedDown, exp_alerts: []}
  - eval_time: 13m
    alertname: TurnstoneClusterSlowedDown
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'A member of broker n/b lacks processor time'
        description: 'The cluster takes 4 times as long to notice a lost member. Give the pods more CPU.'
- name: TurnstoneDataDamaged
  interval: 1m
  input_series:
  - {series: 'turnstone_damaged_files{namespace="n",broker="b",pod="b-0"}', values: '0 2x15'}
  - {series: 'turnstone_damaged_files{namespace="n",broker="b",pod="b-1"}', values: '0 1x3 0x11'}
  alert_rule_test:
  - {eval_time: 3m, alertname: TurnstoneDataDamaged, exp_alerts: []}
  - eval_time: 13m
    alertname: TurnstoneDataDamaged
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, pod: b-0, severity: critical}
      exp_annotations:
        summary: 'Pod b-0 of broker n/b has damaged data'
        description: 'It cannot replace 2 files. Its log names them, and the queues whose messages cannot be read.'
- name: TurnstoneReplicasDiffer
  interval: 1m
  input_series:
  - {series: 'turnstone_replica_mismatches_total{namespace="n",broker="b",pod="b-0"}', values: '0x5 1x10'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneReplicasDiffer, exp_alerts: []}
  - eval_time: 10m
    alertname: TurnstoneReplicasDiffer
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, severity: critical}
      exp_annotations:
        summary: 'The replicas of broker n/b differ'
        description: 'Their states differ after the same entry of the log. The log of the leader names the members.'
- name: TurnstoneClockSkew
  interval: 1m
  input_series:
  - {series: 'turnstone_clock_skew_seconds{namespace="n",broker="b",pod="b-0",member="b-1"}', values: '0x20'}
  - {series: 'turnstone_clock_skew_seconds{namespace="n",broker="b",pod="b-0",member="b-2"}', values: '-2x10 0x5'}
  - {series: 'turnstone_clock_skew_seconds{namespace="n",broker="b",pod="b-1",member="b-0"}', values: '0x20'}
  - {series: 'turnstone_clock_skew_seconds{namespace="n",broker="b",pod="b-1",member="b-2"}', values: '-2x10 0x5'}
  - {series: 'turnstone_clock_skew_seconds{namespace="n",broker="b",pod="b-2",member="b-0"}', values: '2x10 0x5'}
  - {series: 'turnstone_clock_skew_seconds{namespace="n",broker="b",pod="b-2",member="b-1"}', values: '2x10 0x5'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneClockSkew, exp_alerts: []}
  - {eval_time: 12m, alertname: TurnstoneClockSkew, exp_alerts: []}
  - eval_time: 6m
    alertname: TurnstoneClockSkew
    exp_alerts:
    - exp_labels: {namespace: n, broker: b, member: b-2, severity: warning}
      exp_annotations:
        summary: 'The clock of member b-2 of broker n/b is wrong'
        description: 'It differs from all others by 2s or more. Repair the time synchronization of its node.'
- name: TurnstoneOperatorAbsent
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_build_info{version="1"}', values: '1x5 _x20 1x20'}
  alert_rule_test:
  - {eval_time: 5m, alertname: TurnstoneOperatorAbsent, exp_alerts: []}
  - {eval_time: 12m, alertname: TurnstoneOperatorAbsent, exp_alerts: []}
  - {eval_time: 40m, alertname: TurnstoneOperatorAbsent, exp_alerts: []}
  - eval_time: 22m
    alertname: TurnstoneOperatorAbsent
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: 'The Turnstone operator is not running'
        description: 'Brokers continue to serve, but objects are not reconciled and certificates are not renewed.'
- name: TurnstoneBrokerNotReady
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="b",reason="BrokerUnavailable"}', values: '0x20'}
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="good",reason="Available"}', values: '1x20'}
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="asleep",reason="Hibernated"}', values: '0x20'}
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="serving",reason="Rolling"}', values: '0x20'}
  alert_rule_test:
  - {eval_time: 4m, alertname: TurnstoneBrokerNotReady, exp_alerts: []}
  - eval_time: 10m
    alertname: TurnstoneBrokerNotReady
    exp_alerts:
    - exp_labels: {broker_namespace: n, broker: b, reason: BrokerUnavailable, severity: critical}
      exp_annotations:
        summary: 'MessageBroker n/b is not Ready: BrokerUnavailable'
        description: 'kubectl -n n describe messagebroker b says more.'
- name: TurnstoneBrokerDegraded
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="b",reason="Rolling"}', values: '0x19 stale'}
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="b",reason="Degraded"}', values: '_x20 0x20'}
  - {series: 'turnstone_operator_broker_ready{broker_namespace="n",broker="down",reason="NoQuorum"}', values: '0x40'}
  alert_rule_test:
  - {eval_time: 25m, alertname: TurnstoneBrokerDegraded, exp_alerts: []}
  - eval_time: 35m
    alertname: TurnstoneBrokerDegraded
    exp_alerts:
    - exp_labels: {broker_namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'MessageBroker n/b serves clients, but has not been Ready for half an hour'
        description: 'A change is stuck, or a pod is missing. kubectl turnstone status -n n b says what it waits for.'
- name: TurnstoneBackupFails
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_backup_succeeded{broker_namespace="n",broker="b"}', values: '0x30'}
  - {series: 'turnstone_operator_backup_succeeded{broker_namespace="n",broker="good"}', values: '1x30'}
  alert_rule_test:
  - {eval_time: 10m, alertname: TurnstoneBackupFails, exp_alerts: []}
  - eval_time: 20m
    alertname: TurnstoneBackupFails
    exp_alerts:
    - exp_labels: {broker_namespace: n, broker: b, severity: warning}
      exp_annotations:
        summary: 'Backups of MessageBroker n/b fail'
        description: 'The conditions BackupSucceeded and BackupVerified have the reason. The broker itself works.'
- name: TurnstoneObjectsStalled
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_objects{kind="Queue",state="stalled",reason="Invalid"}', values: '3x30'}
  - {series: 'turnstone_operator_objects{kind="Queue",state="ready",reason="Synced"}', values: '3x30'}
  alert_rule_test:
  - {eval_time: 10m, alertname: TurnstoneObjectsStalled, exp_alerts: []}
  - eval_time: 20m
    alertname: TurnstoneObjectsStalled
    exp_alerts:
    - exp_labels: {kind: Queue, reason: Invalid, severity: warning}
      exp_annotations:
        summary: '3 objects of kind Queue are stalled: Invalid'
        description: 'They need a change by a user. kubectl get turnstone -A lists them.'
- name: TurnstoneObjectsWait
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_objects{kind="Binding",state="reconciling",reason="Missing"}', values: '2x60'}
  - {series: 'turnstone_operator_objects{kind="Binding",state="stalled",reason="Invalid"}', values: '2x60'}
  alert_rule_test:
  - {eval_time: 20m, alertname: TurnstoneObjectsWait, exp_alerts: []}
  - eval_time: 40m
    alertname: TurnstoneObjectsWait
    exp_alerts:
    - exp_labels: {kind: Binding, reason: Missing, severity: warning}
      exp_annotations:
        summary: '2 objects of kind Binding are not Ready for half an hour: Missing'
        description: 'They wait for something that is missing. kubectl get turnstone -A lists them.'
- name: TurnstoneReconciliationsFail
  interval: 1m
  input_series:
  - {series: 'controller_runtime_reconcile_errors_total{controller="topology"}', values: '0+60x60'}
  - {series: 'controller_runtime_reconcile_errors_total{controller="messagebroker"}', values: '0x60'}
  alert_rule_test:
  - {eval_time: 10m, alertname: TurnstoneReconciliationsFail, exp_alerts: []}
  - eval_time: 30m
    alertname: TurnstoneReconciliationsFail
    exp_alerts:
    - exp_labels: {controller: topology, severity: warning}
      exp_annotations:
        summary: 'Reconciliations of topology fail'
        description: '1 per second, usually because the Kubernetes API does not respond or denies access. The operator''s log has the errors.'
- name: TurnstoneAdminSlow
  interval: 1m
  input_series:
  - {series: 'turnstone_operator_admin_request_seconds_bucket{path="/v1/apply",le="5"}', values: '0+1x60'}
  - {series: 'turnstone_operator_admin_request_seconds_bucket{path="/v1/apply",le="20"}', values: '0+100x60'}
  - {series: 'turnstone_operator_admin_request_seconds_bucket{path="/v1/apply",le="+Inf"}', values: '0+100x60'}
  alert_rule_test:
  - {eval_time: 10m, alertname: TurnstoneAdminSlow, exp_alerts: []}
  - eval_time: 30m
    alertname: TurnstoneAdminSlow
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: 'Admin APIs of brokers respond slowly'
        description: 'One batch in a hundred takes 19.85s or more.'
