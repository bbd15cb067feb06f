{{- if eq .Values.kind "StatefulSet" }}
# A fixed address for the first pod, because a DNS cache may hold an outdated answer for the headless Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "starling.name" . }}-seed
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ include "starling.labels" . }}
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ include "starling.name" . }}-0
  ports:
    - {name: serf, port: 7946, protocol: TCP}
{{- end }}
