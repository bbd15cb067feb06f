{{/* At most 52 characters, because Kubernetes derives longer label values from a StatefulSet's name. */}}
{{- define "starling.name" -}}
{{- ternary .Release.Name (printf "%s-starling" .Release.Name) (contains "starling" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "starling.labels" -}}
{{- dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name | toJson -}}
{{- end }}

{{- define "starling.metadata" -}}
metadata:
  name: {{ include "starling.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ include "starling.labels" . }}
{{- end }}
