{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "tocsin.fullname" . }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "tocsin.selector" . | nindent 6 }}
  policyTypes:
    - Ingress
    - Egress
  {{- $from := .Values.networkPolicy.from }}
  {{- if .Values.watcher.enabled }}
  {{- $labels := include "tocsin.watcherSelector" . | fromYaml }}
  {{- $from = append (default list $from) (dict "podSelector" (dict "matchLabels" $labels)) }}
  {{- end }}
  {{- /* A rule with an empty `from` would admit everybody. */}}
  {{- if $from }}
  ingress:
    - from: {{- toYaml $from | nindent 8 }}
      ports:
        - protocol: TCP
          port: http
  {{- else }}
  ingress: []
  {{- end }}
  egress: {{- toYaml .Values.networkPolicy.egress | nindent 4 }}
{{- end }}
