# A starling cluster in the Kubernetes namespace "default". For another namespace, change the name in -retry-join.
#
#   scripts/image && podman load -i build-image/starling.tar     # push it to your registry and set `image` below
#   kubectl create secret generic starling --from-literal=token="$(starling keygen)" --from-literal=secrets.json="
#     {\"encrypt_key\": \"$(starling keygen)\", \"http_read_auth_file\": \"/etc/starling/token\"}"
#   kubectl apply -f statefulset.yaml
#   kubectl exec starling-0 -- starling members
#   kubectl port-forward starling-0 7380                         # web page at http://127.0.0.1:7380/; needs the token
#
# Known limitations:
#   - 0.0.0.0 means IPv4 only. For IPv6 pods, use -http-addr=[::]:7380, or the probes fail.
#   - After a node is lost, a replacement pod with a new address stays failed for about a minute, and is not ready.
#   - A new pod has no snapshot, so replayed gossip packets can make its agent exit. Restrict port 7946, or use a persistent volume.
apiVersion: v1
kind: Service
metadata:
  name: starling
  labels: {app: starling}
spec:
  clusterIP: None  # headless: the name resolves to all pods
  # The first pods must discover each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: starling}
  ports:
    - {name: serf, port: 7946, protocol: TCP}  # creates the SRV name _serf._tcp.starling...
    - {name: http, port: 7380, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: starling
spec:
  serviceName: starling
  replicas: 3
  podManagementPolicy: Parallel  # start all pods at once
  selector:
    matchLabels: {app: starling}
  template:
    metadata:
      labels: {app: starling}
    spec:
      # The image's stop signal is SIGINT, so a terminating pod leaves the cluster. Leaving takes a few seconds.
      terminationGracePeriodSeconds: 20
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}  # often blocks io_uring; the agent then falls back to sockets
      containers:
        - name: starling
          image: starling:0.1.0
          args:
            - -node=$(POD_NAME)
            - -bind=$(POD_IP)
            - -http-addr=0.0.0.0:7380
            # Fully qualified, because search domains are not used. Retried until a join succeeds, and after losing all peers.
            - -retry-join=_serf._tcp.starling.default.svc.cluster.local
            - -snapshot=/var/lib/starling/snapshot
            - -config-dir=/etc/starling
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: serf-tcp, containerPort: 7946, protocol: TCP}
            - {name: serf-udp, containerPort: 7946, protocol: UDP}
            - {name: http, containerPort: 7380}
          # Liveness checks only the local agent. Readiness waits until a peer lists the pod, or the name resolves only to this pod,
          # so a cold start needs publishNotReadyAddresses. A later partition fails neither probe.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/starling}
            - {name: run, mountPath: /run/starling}
            - {name: secrets, mountPath: /etc/starling, readOnly: true}
      volumes:
        - name: state
          emptyDir: {}  # keeps the snapshot across container restarts
        - name: run
          emptyDir: {}  # holds the RPC socket, which other containers and port-forward cannot reach
        - name: secrets
          secret: {secretName: starling}
