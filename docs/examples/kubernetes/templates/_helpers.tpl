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

{{/* The agent's configuration file. Key queries are off, because the agent cannot store a key in the Secret. */}}
{{- define "starling.config" -}}
{{- range list "encrypt_key" "rpc_auth" "etcd_password" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s would be stored in a ConfigMap; use the Secret" .) }}
{{- end }}
{{- end }}
{{- range list "keyring_file" "key_queries" "http_auth_file" "http_read_auth_file" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s is reserved; the keys and tokens come from the Secret" .) }}
{{- end }}
{{- end }}
{{- $config := deepCopy .Values.config }}
{{- $_ := set $config "keyring_file" "/etc/starling/secret/keyring" }}
{{- $_ = set $config "key_queries" false }}
{{- $_ = set $config "http_read_auth_file" "/etc/starling/secret/read-token" }}
{{- if .Values.httpWrites }}
{{- $_ = set $config "http_auth_file" "/etc/starling/secret/write-token" }}
{{- end }}
{{- toPrettyJson $config }}
{{- end }}
