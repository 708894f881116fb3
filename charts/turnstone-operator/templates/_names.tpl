{{- define "operator.selector" -}}
app.kubernetes.io/name: turnstone-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "operator.labels" -}}
{{ toYaml (merge (include "operator.selector" . | fromYaml) (.Values.commonLabels | default dict)) }}
{{- end -}}

{{- define "operator.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) }}
{{- .Values.fullnameOverride | default $name | trunc 63 | trimSuffix "-" }}
{{- end -}}

{{- define "operator.serviceAccountName" -}}
{{- (.Values.serviceAccount).name | default (include "operator.fullname" .) }}
{{- end -}}

{{- /* The files of the definitions that this release manages. With "auto" it leaves alone those that something else has installed. */ -}}
{{- define "operator.crds" -}}
{{- $enabled := dig "enabled" "auto" (.Values.crds | default dict) | toString }}
{{- $managed := list }}
{{- range $path, $text := ternary (dict) (.Files.Glob "files/crds/*.yaml") (eq $enabled "false") }}
{{- $name := ($text | toString | fromYaml).metadata.name }}
{{- $there := dict }}
{{- if eq $enabled "auto" }}{{ $there = lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name }}{{ end }}
{{- $owner := list (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $there) (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $there) }}
{{- if or (not $there) (deepEqual $owner (list $.Release.Namespace $.Release.Name)) }}
{{- $managed = append $managed $path }}
{{- else if ne (first $there.spec.versions).name "v1" }}
{{- fail (printf "the CustomResourceDefinition %s is of an earlier version, and this release does not manage it yet: add --take-ownership --force-conflicts --set crds.enabled=true (with Helm 3, without --force-conflicts), or apply config/crd/bases with kubectl" $name) }}
{{- end }}
{{- end }}
{{- toJson $managed }}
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
