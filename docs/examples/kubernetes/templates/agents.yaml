{{- $perNode := eq .Values.kind "DaemonSet" -}}
apiVersion: apps/v1
kind: {{ .Values.kind }}
{{ include "starling.metadata" . }}
spec:
  {{- if not $perNode }}
  serviceName: {{ include "starling.name" . }}
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel  # start all pods at once; updates still replace one at a time
  {{- end }}
  selector:
    matchLabels: {{ include "starling.labels" . }}
  template:
    metadata:
      labels: {{ include "starling.labels" . }}
      annotations: {{ set (deepCopy .Values.podAnnotations) "checksum/config" (include "starling.config" . | sha256sum) | toJson }}
    spec:
      terminationGracePeriodSeconds: 20  # time to leave the cluster
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- if not $perNode }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "starling.labels" . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch  # keeps the modes of the files in the data directory
        seccompProfile: {type: RuntimeDefault}  # often blocks io_uring; the agent then falls back to sockets
      {{- if and $perNode .Values.persistence.enabled }}
      initContainers:
        - name: chown  # the kubelet creates a hostPath for root, and does not apply fsGroup to it
          image: {{ .Values.persistence.chownImage | quote }}
          command: [sh, -c, "chown 65532:65532 /state && chmod 700 /state"]
          resources: {{ toJson .Values.resources }}
          securityContext:
            runAsNonRoot: false
            runAsUser: 0
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL], add: [CHOWN, FOWNER]}
          volumeMounts:
            - {name: state, mountPath: /state}
      {{- end }}
      containers:
        - name: starling
          {{- $repository := required "set image.repository to the registry path of your starling image" .Values.image.repository }}
          image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - -node=$(MEMBER_NAME)
            - -bind=$(POD_IP)
            - -http-addr=[::]:7380  # IPv4 too
            # The pod's search domains supply the cluster domain.
            - -retry-join={{ include "starling.name" . }}.{{ .Release.Namespace }}.svc
            {{- if not $perNode }}
            - -retry-join={{ include "starling.name" . }}-seed.{{ .Release.Namespace }}.svc
            {{- end }}
            {{- range .Values.join }}
            - {{ printf "-retry-join=%s" . | quote }}
            {{- end }}
            - -data-dir=/var/lib/starling
            - -config-file=/etc/starling/config/config.json
            - -config-dir=/etc/starling/secret
          env:
            - name: MEMBER_NAME
              valueFrom: {fieldRef: {fieldPath: {{ ternary "spec.nodeName" "metadata.name" $perNode | quote }}}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: serf-tcp, containerPort: 7946, protocol: TCP}
            - {name: serf-udp, containerPort: 7946, protocol: UDP}
            - {name: http, containerPort: 7380, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
          resources: {{ toJson .Values.resources }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/starling}
            - {name: run, mountPath: /run/starling}
            - {name: config, mountPath: /etc/starling/config, readOnly: true}
            - {name: secret, mountPath: /etc/starling/secret, readOnly: true}
      volumes:
        {{- if not .Values.persistence.enabled }}
        - name: state
          emptyDir: {}  # keeps the data directory only across container restarts
        {{- else if $perNode }}
        - name: state
          hostPath:
            path: {{ printf "%s/%s/%s" .Values.persistence.hostPath .Release.Namespace .Release.Name | quote }}
            type: DirectoryOrCreate
        {{- end }}
        - name: run
          emptyDir: {}  # holds the RPC socket, which port-forward cannot reach
        - name: config
          configMap:
            name: {{ include "starling.name" . }}
        - name: secret
          secret:
            secretName: {{ .Values.secretName | quote }}
            defaultMode: 288  # 0440
  {{- if and (not $perNode) .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size | quote }}}}
  {{- end }}
