{{- if not .Values.auth.existingSecret }}
{{- $fullname := include "arakoon.fullname" . }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace $fullname | dig "data" "password" "" | b64dec }}
{{- $password := .Values.auth.password | default $stored | default (randAlphaNum 32) }}
{{- $host := printf "%s.%s.svc:%d" $fullname .Release.Namespace (int .Values.service.port) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $fullname }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their data needs this password.
    helm.sh/resource-policy: keep
type: Opaque
data:
  password: {{ b64enc $password | quote }}
  url: {{ printf "%s://default:%s@%s" (include "arakoon.scheme" .) (urlquery $password | replace "+" "%20") $host | b64enc | quote }}
{{- end }}
