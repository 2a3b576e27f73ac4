{{- $fullname := include "arakoon.fullname" . }}
{{- $monitor := .Values.metrics.serviceMonitor }}
{{- /* The alerts and the dashboard expect one job for each cluster, whose name begins with "arakoon". */}}
{{- $job := printf "arakoon/%s/%s" .Release.Namespace $fullname }}
{{- $labels := merge (dict) .Values.metrics.labels (include "arakoon.labels" (list . "node") | fromYaml) | toYaml }}
{{- if $monitor.enabled }}
{{- if not $monitor.existingSecret }}
# A ServiceMonitor takes the user's name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $fullname }}-metrics
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
data:
  username: {{ b64enc "default" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $fullname }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "arakoon.selector" (list . "node") | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      interval: {{ $monitor.interval }}
      basicAuth:
        {{- with $monitor.existingSecret }}
        username: { name: {{ . }}, key: username }
        password: { name: {{ . }}, key: password }
        {{- else }}
        username: { name: {{ $fullname }}-metrics, key: username }
        password: { {{ include "arakoon.passwordRef" . }} }
        {{- end }}
      {{- if include "arakoon.requiresTls" . }}
      scheme: https
      tlsConfig:
        serverName: {{ $fullname }}
        ca:
          secret: { name: {{ include "arakoon.tlsSecret" . }}, key: ca.crt }
      {{- end }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $job }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- range include "arakoon.probesBackup" . | empty | ternary (list "proxy") (list "proxy" "backup") }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $fullname }}-{{ . }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "arakoon.selector" (list $ .) | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: {{ $monitor.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ . }}/{{ $job }} }
{{- end }}
{{- end }}
{{- if .Values.metrics.prometheusRule.enabled }}
{{- $alerts := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $scoped := replace `up{job=~"arakoon.*"}` "up" .expr }}
{{- $_ := regexReplaceAll `\b(up|arakoon_\w+)\b` $scoped (printf `${1}{job="%s"}` $job) | set . "expr" }}
{{- end }}
{{- end }}
{{- $own := .Files.Get "files/release-alerts.yaml" | replace "JOB" $job | fromYaml }}
{{- $rules := concat $own.nodes $own.proxies (empty .Values.backup.to | ternary (list) $own.backup) }}
{{- $_ := dict "name" "arakoon-release" "rules" $rules | append $alerts.groups | set $alerts "groups" }}
{{- /* An AlertmanagerConfig routes by this label, which an aggregation drops. */}}
{{- range $alerts.groups }}{{ range .rules }}{{ $_ := set .labels "namespace" $.Release.Namespace }}{{ end }}{{ end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $fullname }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
