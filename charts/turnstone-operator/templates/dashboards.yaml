{{- /* One ConfigMap each, as Grafana's sidecar looks for them. */ -}}
{{- if .Values.dashboards.enabled }}
{{- range $path, $content := .Files.Glob "dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "operator.fullname" $ }}-dashboard-{{ trimSuffix ".json" (base $path) }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
    {{- toYaml $.Values.dashboards.labels | nindent 4 }}
  {{- with $.Values.dashboards.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  turnstone-{{ base $path }}: {{ $content | toString | toJson }}
{{- end }}
{{- end }}
