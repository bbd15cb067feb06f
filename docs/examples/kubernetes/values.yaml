# See docs/guides/kubernetes.md.

# A StatefulSet runs `replicas` agents. A DaemonSet runs one agent on each node.
kind: StatefulSet
replicas: 3

image:
  # No image is published. Build the Dockerfile and push it to your registry.
  repository: ""
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# An existing Secret with these entries:
#   keyring      a JSON array of gossip keys, primary first
#   read-token   the HTTP token for reads
#   write-token  the HTTP token for reads and writes, unless httpWrites is false
#   *.json       optional configuration files, for options such as etcd_password
secretName: starling
httpWrites: true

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
  # A replaced pod also dials the peers in its data directory, because a DNS cache may hold only former addresses.
  rejoin_after_leave: true

# A volume for each pod's data directory. Without one, the KV store is lost if all pods stop together.
persistence:
  enabled: true
  # StatefulSet:
  size: 1Gi
  storageClass: ""  # default: that of the cluster
  # DaemonSet: the data is in HOSTPATH/NAMESPACE/RELEASE. An init container sets the owner of that directory.
  hostPath: /var/lib/starling-pods
  chownImage: docker.io/library/busybox:1.37

# Limits the evictions from a StatefulSet. A drain does not evict the pods of a DaemonSet.
disruptionBudget:
  enabled: true
  maxUnavailable: 1

# There is no CPU limit, because peers can mark a throttled agent as failed.
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}

priorityClassName: ""
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
