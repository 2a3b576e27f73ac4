{{- include "arakoon.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "arakoon.fullname" . }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
data:
  cluster.toml: |
    {{- include "arakoon.config" . | nindent 4 }}
