{{- define "operator.selector" -}}
app.kubernetes.io/name: turnstone-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "operator.labels" -}}
{{ include "operator.selector" . }}
{{- end -}}

{{- /* A digest says exactly which image it is; a tag beside it is for readers. */ -}}
{{- define "operator.image" -}}
{{- .image.repository }}
{{- if or .image.tag (not .image.digest) }}:{{ .image.tag | default .appVersion }}{{ end }}
{{- with .image.digest }}@{{ . }}{{ end }}
{{- end -}}

{{- /* The kinds of prometheus-operator, where the cluster has them. */ -}}
{{- define "operator.hasPodMonitor" -}}
{{- if .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PodMonitor" }}yes{{ end }}
{{- end -}}
{{- define "operator.hasPrometheusRule" -}}
{{- if .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule" }}yes{{ end }}
{{- end -}}

{{- /* The labels by which Prometheus selects its objects. */ -}}
{{- define "operator.monitoringLabels" -}}
{{ include "operator.labels" . }}
{{- with .Values.monitoring.labels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- /* A pod leaves a lost node soon, which the lease makes safe, unless the values tolerate that taint themselves. */ -}}
{{- define "operator.tolerations" -}}
{{- $all := .Values.tolerations | default list }}
{{- range $key := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
{{- $set := false }}
{{- range $.Values.tolerations }}
{{- if and (has (.key | default "") (list "" $key)) (has (.effect | default "") (list "" "NoExecute")) }}{{ $set = true }}{{ end }}
{{- end }}
{{- if not $set }}{{ $all = append $all (dict "key" $key "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 10) }}{{ end }}
{{- end }}
{{- toYaml $all }}
{{- end -}}

{{- /* Without a cluster, Helm knows no kinds at all. So the API is missing only if the kinds of its group are known. */ -}}
{{- define "operator.hasAdmissionPolicy" -}}
{{- $enabled := dig "enabled" "auto" (.Values.admissionPolicy | default dict) | toString }}
{{- $known := .Capabilities.APIVersions }}
{{- $missing := and ($known.Has "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration") (not ($known.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy")) }}
{{- if and (not $missing) (or (eq $enabled "true") (and (eq $enabled "auto") (not .Values.namespaces))) }}yes{{ end }}
{{- end -}}
