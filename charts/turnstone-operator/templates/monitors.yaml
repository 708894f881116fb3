{{- if and .Values.monitoring.enabled (include "operator.hasPodMonitor" .) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "operator.monitoringLabels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "operator.selector" . | nindent 6 }}
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    interval: {{ .Values.monitoring.interval }}
{{- range $broker := .Values.monitoring.brokers }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: turnstone-{{ $broker.name }}
  namespace: {{ $broker.namespace }}
  labels: {{- include "operator.monitoringLabels" $ | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: turnstone
      app.kubernetes.io/instance: {{ $broker.name }}
  podMetricsEndpoints:
  {{- range $path := ternary (list "/metrics" "/metrics/queues") (list "/metrics") (default false $broker.perQueue) }}
  - port: https
    scheme: https
    path: {{ $path }}
    interval: {{ $.Values.monitoring.interval }}
    basicAuth:
      username: {name: {{ $broker.userSecret }}, key: username}
      password: {name: {{ $broker.userSecret }}, key: password}
    tlsConfig:
      ca:
        secret: {name: {{ $broker.caSecret | default (printf "%s-ca" $broker.name) }}, key: ca.crt}
      serverName: {{ $broker.serverName | default $broker.name }}
    relabelings:
    - sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance]
      targetLabel: broker
  {{- end }}
{{- end }}
{{- end }}
