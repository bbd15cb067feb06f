apiVersion: v1
kind: Service
{{ include "starling.metadata" . }}
spec:
  clusterIP: None  # headless: the name resolves to all pods
  # Pods must discover each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {{ include "starling.labels" . }}
  ports:
    - {name: serf, port: 7946, protocol: TCP}
    - {name: http, port: 7380, protocol: TCP}
