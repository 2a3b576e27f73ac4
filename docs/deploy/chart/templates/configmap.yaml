{{- include "arakoon.validate" . -}}
{{- include "arakoon.validateChange" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "arakoon.fullname" . }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
  {{- if eq (toString .Values.hook.allowOutage) "true" }}
  annotations:
    arakoon/outage-allowed: "true"
  {{- end }}
data:
  cluster.toml: |
    {{- include "arakoon.config" . | nindent 4 }}
  {{- if not .Values.manifestCompatible }}
  facts: |
    {{- include "arakoon.facts" . | nindent 4 }}
  {{- end }}
