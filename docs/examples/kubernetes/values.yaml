# See docs/guides/kubernetes.md.
replicas: 3

image:
  # No image is published. Build the Dockerfile and push it to your registry.
  repository: ""
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# An existing Secret with two keys: secrets.json, a configuration file with encrypt_key, and token, the read-only HTTP token.
secretName: starling

# Further join targets, such as members outside Kubernetes.
join: []

# Agent configuration; see docs/reference/options.md. A change restarts the pods one at a time.
config:
  detect: 2s
  # Fits an MTU of 1280 with IPv4 and IPv6, and so any common overlay network.
  packet_size: 1232
  # DNS lists a pod shortly after its start, so the first join may fail.
  retry_interval: 2s
  leave_on_terminate: true

# A volume for each pod's data directory. Without one, the KV store is lost if all pods stop together.
persistence:
  enabled: true
  size: 1Gi
  storageClass: ""  # default: that of the cluster

# There is no CPU limit, because peers can mark a throttled agent as failed.
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
