{{/* The name of everything in the release. 52 characters leave room for suffixes. */}}
{{- define "tocsin.fullname" -}}
{{- $name := .Release.Name -}}
{{- if not (contains .Chart.Name $name) }}{{ $name = printf "%s-%s" $name .Chart.Name }}{{ end -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "tocsin.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Another name than the nodes', so that their Service does not select the watcher. */}}
{{- define "tocsin.watcherSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-watcher
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "tocsin.labels" -}}
{{ include "tocsin.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "tocsin.image" -}}
{{- $repository := required "image.repository: name the image in your registry, such as registry.example.com/tocsin" .Values.image.repository -}}
{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "tocsin.secretName" -}}
{{- if and .Values.existingSecret .Values.secret -}}
{{- fail "existingSecret, secret: give one of the two" -}}
{{- else if not (or .Values.existingSecret .Values.secret.TOCSIN_DATABASE) -}}
{{- fail "existingSecret: name a secret that holds TOCSIN_DATABASE, or give secret.TOCSIN_DATABASE: postgresql://USER:PASSWORD@HOST:5432/NAME" -}}
{{- end -}}
{{- .Values.existingSecret | default (include "tocsin.fullname" .) -}}
{{- end }}

{{/*
The key that the chart generates for its watcher, in base64; empty if it generates none. An upgrade
keeps the installed one. It is noted in the values, so that every template gets the same.
*/}}
{{- define "tocsin.watcherKey" -}}
{{- if and .Values.watcher.enabled (not .Values.watcher.keySecret) -}}
{{- if not .Values.watcher.generatedKey -}}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (printf "%s-watcher" (include "tocsin.fullname" .)) -}}
{{- $new := printf "tcs_%s" (randAlphaNum 48) | b64enc -}}
{{- $_ := set .Values.watcher "generatedKey" (dig "data" "TOCSIN_WATCHER_KEY" $new $installed) -}}
{{- end -}}
{{- .Values.watcher.generatedKey -}}
{{- end -}}
{{- end }}

{{/* The variables of a map, as text. Helm reads numbers as floats: 2000000 would be 2e+06. */}}
{{- define "tocsin.variables" -}}
{{- range $name, $value := . }}
{{- if kindIs "float64" $value }}
{{- if eq $value (float64 (int64 $value)) }}{{ $value = int64 $value }}{{ end }}
{{- end }}
{{ $name }}: {{ toString $value | quote }}
{{- end }}
{{- end }}

{{/*
Whether /metrics needs no key, as text. By default where the network policy alone says who reaches
it: an ingress would show the figures to everybody.
*/}}
{{- define "tocsin.publicMetrics" -}}
{{- $public := and .Values.networkPolicy.enabled (not .Values.ingress.enabled) -}}
{{- if hasKey .Values.settings "TOCSIN_PUBLIC_METRICS" }}{{ $public = .Values.settings.TOCSIN_PUBLIC_METRICS }}{{ end -}}
{{- toString $public -}}
{{- end }}

{{/* The variables that are not secret, as YAML. */}}
{{- define "tocsin.settings" -}}
{{- $secrets := list "TOCSIN_BOOTSTRAP_KEY" "TOCSIN_SECRET_KEY" "TOCSIN_COMPAT_KEY" "TOCSIN_ETCD_PASSWORD" "TOCSIN_OIDC_CLIENT_SECRET" "TOCSIN_VAULT_CREDENTIAL" "TOCSIN_WATCHER_KEY" "PGPASSWORD" -}}
{{- $urlWithPassword := `(?i)://[^:/@\s]*:[^@\s]+@|[?&](ssl)?password=` -}}
{{- range $name, $value := .Values.settings -}}
{{- if or (has $name $secrets) (regexMatch $urlWithPassword (toString $value)) -}}
{{- fail (printf "settings.%s: many can read a ConfigMap; give it in `secret` or `existingSecret`" $name) -}}
{{- end -}}
{{- end -}}
{{- if hasKey .Values.settings "TOCSIN_SHUTDOWN_GRACE" -}}
{{- fail "settings.TOCSIN_SHUTDOWN_GRACE: set shutdownGraceSeconds, which gives the pod its time as well" -}}
{{- end -}}
{{- $all := dict "TOCSIN_SHUTDOWN_GRACE" (printf "%ds" (int64 .Values.shutdownGraceSeconds)) -}}
{{- if .Values.ingress.enabled -}}
{{- $_ := set $all "TOCSIN_PUBLIC_URL" (printf "https://%s" .Values.ingress.host) -}}
{{- end -}}
{{- range $name, $value := .Values.settings }}{{ $_ := set $all $name $value }}{{ end -}}
{{- $_ := set $all "TOCSIN_PUBLIC_METRICS" (include "tocsin.publicMetrics" .) -}}
{{- include "tocsin.variables" $all -}}
{{- end }}
