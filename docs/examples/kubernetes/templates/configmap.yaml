apiVersion: v1
kind: ConfigMap
{{ include "starling.metadata" . }}
data:
  config.json: |
    {{- include "starling.config" . | nindent 4 }}
