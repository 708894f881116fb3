{{- /* The rules are in files/alerts.yaml; each alert gets the address of its runbook. */ -}}
{{- if and .Values.monitoring.enabled .Values.monitoring.rules.enabled (include "operator.hasPrometheusRule" .) }}
{{- $rules := .Values.monitoring.rules }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "operator.monitoringLabels" . | nindent 4 }}
spec:
  groups:
  {{- range (.Files.Get "files/alerts.yaml" | fromYaml).groups }}
  - name: {{ .name }}
    rules:
    {{- range .rules }}
    {{- if not (has .alert $rules.disabled) }}
    {{- $runbook := dict "runbook_url" (printf "%s/%s.md" $rules.runbooks .alert) }}
    - alert: {{ .alert }}
      expr: {{ .expr | quote }}
      for: {{ .for }}
      labels: {{- toYaml .labels | nindent 8 }}
      annotations: {{- merge $runbook .annotations | toYaml | nindent 8 }}
    {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
