{{- if .Values.backup.to }}
{{- $backup := list . "backup" }}
{{- $hasProbe := include "arakoon.probesBackup" . }}
{{- /* Only a mounted Secret is renewed. Keys among the values take precedence over it. */}}
{{- $hasOwnKeys := list .Values.objectStore.env .Values.backup.extraEnv | toJson | regexMatch "AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)" }}
{{- $keys := $hasOwnKeys | ternary "" .Values.objectStore.existingSecret }}
{{- if $hasProbe }}
# `helm test` finds the backup by this name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "arakoon.fullname" . }}-backup
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $backup | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "arakoon.selector" $backup | nindent 4 }}
  ports:
    - { name: http, port: 8000 }
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "arakoon.fullname" . }}-backup
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $backup | nindent 4 }}
spec:
  replicas: 1
  # A backup has one writer.
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "arakoon.selector" $backup | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "arakoon.podLabels" $backup | nindent 8 }}
      annotations:
        checksum/config: {{ include "arakoon.config" . | sha256sum }}
        {{- with .Values.proxy.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "arakoon.podSpec" $backup | nindent 6 }}
      containers:
        - name: backup
          {{- include "arakoon.container" (list . .Values.backup.resources) | nindent 10 }}
          args:
            - backup
            - --follow
            {{- if $hasProbe }}
            - --http=0.0.0.0:8000
            {{- end }}
            - {{ printf "--to=%s" .Values.backup.to | quote }}
            - --keep={{ .Values.backup.keep }}
            {{- with .Values.backup.encryptTo }}
            - --encrypt-to={{ . }}
            {{- end }}
            {{- range .Values.backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- include "arakoon.storeEnv" . | nindent 10 }}
            {{- if $keys }}
            - { name: AWS_KEYS_DIRECTORY, value: /etc/arakoon-store-keys }
            {{- end }}
            {{- include "arakoon.more" (list $.Values.backup.extraEnv 12) }}
          {{- if $hasProbe }}
          ports:
            - { name: http, containerPort: 8000 }
          # It passes only while the backup saves. A restart would not repair the storage, so there is no liveness probe.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          {{- end }}
          volumeMounts:
            {{- include "arakoon.toolMounts" . | nindent 12 }}
            {{- if $keys }}
            - { name: arakoon-store-keys, mountPath: /etc/arakoon-store-keys, readOnly: true }
            {{- end }}
            {{- include "arakoon.more" (list $.Values.backup.extraVolumeMounts 12) }}
      volumes:
        {{- include "arakoon.toolVolumes" . | nindent 8 }}
        {{- with $keys }}
        - name: arakoon-store-keys
          secret: { secretName: {{ . }} }
        {{- end }}
        {{- include "arakoon.more" (list $.Values.backup.extraVolumes 8) }}
{{- end }}
