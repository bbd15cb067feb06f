{{- range list "encrypt_key" "rpc_auth" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s would be stored in a ConfigMap; put it in secrets.json of the Secret" .) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
{{ include "starling.metadata" . }}
data:
  config.json: |
    {{- set (deepCopy .Values.config) "http_read_auth_file" "/etc/starling/secret/token" | toPrettyJson | nindent 4 }}
