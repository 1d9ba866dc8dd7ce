{{- if .Values.watcher.enabled }}
{{- $name := printf "%s-watcher" (include "tocsin.fullname" .) }}
{{- /* Releases in several namespaces must not share a cluster-wide name. */}}
{{- $role := printf "%s:%s" .Release.Namespace $name }}
{{- $key := .Values.watcher.keySecret | default (dict "name" $name "key" "TOCSIN_WATCHER_KEY") }}
{{- with include "tocsin.watcherKey" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "tocsin.labels" $ | nindent 4 }}
type: Opaque
data:
  TOCSIN_WATCHER_KEY: {{ quote . }}
---
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
rules:
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list, watch]
  # They show when a run starts, and why it cannot.
  - apiGroups: [""]
    resources: [pods, events]
    verbs: [list, watch]
  {{- if .Values.watcher.logLines }}
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  {{- end }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kube-controller-manager]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels: {{- include "tocsin.watcherSelector" . | nindent 6 }}
  # There is no probe. The old watcher stays while the new one lists the cluster.
  minReadySeconds: 30
  template:
    metadata:
      labels: {{- include "tocsin.watcherSelector" . | nindent 8 }}
      annotations:
        checksum/watcher-key: {{ include "tocsin.watcherKey" . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      {{- with pick .Values "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
      {{- range $field, $value := . }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: watcher
          image: {{ include "tocsin.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- $logs := list }}
          {{- with .Values.watcher.logLines }}{{ $logs = list (printf "--log-lines=%d" (int .)) }}{{ end }}
          args: {{ concat (list "watch" "kubernetes") $logs .Values.watcher.args | toJson }}
          env:
            - name: TOCSIN_SERVER
              value: http://{{ include "tocsin.fullname" . }}:{{ .Values.service.port }}
            - name: TOCSIN_KEY
              valueFrom:
                secretKeyRef: {{ toJson $key }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          resources: {{- toYaml .Values.watcher.resources | nindent 12 }}
{{- end }}
