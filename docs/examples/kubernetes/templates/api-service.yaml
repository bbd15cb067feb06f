# The address for applications. Unlike the headless Service, it has only ready agents.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "starling.name" . }}-api
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ include "starling.labels" . }}
spec:
  {{- if eq .Values.kind "DaemonSet" }}
  internalTrafficPolicy: Local
  {{- else }}
  sessionAffinity: ClientIP  # a client reads its own KV writes only at the same agent
  {{- end }}
  selector: {{ include "starling.labels" . }}
  ports:
    - {name: http, port: 7380, protocol: TCP}
