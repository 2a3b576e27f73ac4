{{- $stored := include "arakoon.storedPassword" . }}
{{- if not .Values.auth.existingSecret }}
{{- $fullname := include "arakoon.fullname" . }}
{{- $password := .Values.auth.password | default $stored | default (randAlphaNum 32) }}
{{- $host := printf "%s.%s.svc:%d" $fullname .Release.Namespace (int .Values.service.port) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $fullname }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their data needs this password.
    helm.sh/resource-policy: keep
type: Opaque
{{- if not (or .Values.auth.password (include "arakoon.seesCluster" .)) }}
# Each such rendering generates another password, so Kubernetes must refuse to replace the first.
immutable: true
{{- end }}
data:
  password: {{ b64enc $password | quote }}
  url: {{ printf "%s://default:%s@%s" (include "arakoon.scheme" .) (urlquery $password | replace "+" "%20") $host | b64enc | quote }}
{{- if not (include "arakoon.seesCluster" .) }}
---
# This rendering cannot see the release. Kubernetes refuses another auth.password here, also in a dry run, while the URL
# above can change.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $fullname }}-password-lock
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
  annotations:
    # Argo CD then stops before it changes the Secret above.
    argocd.argoproj.io/sync-wave: "-1"
immutable: true
data:
  {{- with .Values.auth.password }}
  password: {{ b64enc . | quote }}
  {{- else }}
  generated: {{ b64enc "true" | quote }}
  {{- end }}
{{- end }}
{{- if include "arakoon.hookHasPassword" . }}
---
# The hook tries this password before an upgrade or a rollback puts it into the Secret above.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $fullname }}-members
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (list . "hook") | nindent 4 }}
  annotations:
    {{- include "arakoon.hookAnnotations" -1 | nindent 4 }}
data:
  password: {{ b64enc $password | quote }}
{{- end }}
{{- end }}
