apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "tocsin.fullname" . }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "tocsin.selector" . | nindent 6 }}
  # A new node is ready before an old one stops.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels: {{- include "tocsin.selector" . | nindent 8 }}
      annotations:
        # A change of a setting replaces the pods.
        checksum/settings: {{ include "tocsin.settings" . | sha256sum }}
        checksum/secret: {{ toJson .Values.secret | sha256sum }}
        {{- with include "tocsin.watcherKey" . }}
        checksum/watcher-key: {{ sha256sum . }}
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ include "tocsin.fullname" . }}
      automountServiceAccountToken: {{ eq (toString .Values.settings.TOCSIN_VAULT_AUTH) "kubernetes" }}
      # Otherwise a Service "tocsin" puts TOCSIN_PORT=tcp://… into every pod, and the node takes it
      # for its own setting and does not start.
      enableServiceLinks: false
      # Before SIGTERM 5 s (preStop), then the calls under way, then 5 s for the API's last requests.
      terminationGracePeriodSeconds: {{ add .Values.shutdownGraceSeconds 30 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      # Spread as well as it goes; a cluster with one node or zone left still runs all of them.
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "tocsin.selector" $ | nindent 14 }}
          matchLabelKeys:
            - pod-template-hash
        {{- end }}
      initContainers:
        # The node migrates at its start too. Here a long migration is not cut short by the
        # startup probe, and one that fails holds the rollout while the old nodes go on.
        - name: migrate
          image: {{ include "tocsin.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["migrate"]
          envFrom: &settings
            - configMapRef:
                name: {{ include "tocsin.fullname" . }}
            - secretRef:
                name: {{ include "tocsin.secretName" . }}
            {{- if include "tocsin.watcherKey" . }}
            - secretRef:
                name: {{ include "tocsin.fullname" . }}-watcher
            {{- end }}
          {{- with .Values.trustBundle }}
          env: &trust
            - name: SSL_CERT_FILE
              value: /etc/trusted/{{ .key }}
          {{- end }}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 512Mi
          volumeMounts: &writable
            - name: tmp
              mountPath: /tmp
            {{- if .Values.trustBundle }}
            - name: trusted
              mountPath: /etc/trusted
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      containers:
        - name: tocsin
          image: {{ include "tocsin.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["serve", "--host", "0.0.0.0", "--port", "8080"]
          envFrom: *settings
          {{- if .Values.trustBundle }}
          env: *trust
          {{- end }}
          securityContext: *confined
          ports:
            - name: http
              containerPort: 8080
          # The node's name in attempts, logs and metrics is its host name, which is the pod's.
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 60
          # Alive is not ready: while the database is away a node is alive, and a restart helps
          # nobody. A minute, because the answer waits for the database where that hangs.
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 9
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 4
            failureThreshold: 2
          # Endpoints are told of the end at the same time as the pod: new connections come for a
          # moment longer. The node fires on meanwhile.
          lifecycle:
            preStop:
              exec:
                command: ["sleep", "5"]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts: *writable
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- with .Values.trustBundle }}
        - name: trusted
          configMap:
            name: {{ .configMap }}
        {{- end }}
