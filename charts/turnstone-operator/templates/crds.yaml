{{- range $path := include "operator.crds" . | fromJsonArray }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- /* Deleting a definition deletes all its objects, so neither Helm nor Argo CD ever does that. */}}
{{- $kept := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
{{- $_ := set $crd.metadata "annotations" (merge $kept ($crd.metadata.annotations | default dict)) }}
{{- /* Argo CD takes an empty map for a difference. */}}
{{- with merge (dict) ($crd.metadata.labels | default dict) ($.Values.commonLabels | default dict) }}
{{- $_ := set $crd.metadata "labels" . }}
{{- end }}
---
{{ toYaml $crd }}
{{- end }}
