{{- if .Values.tools.enabled }}
{{- $tools := list . "tools" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "arakoon.fullname" . }}-tools
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $tools | nindent 4 }}
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "arakoon.selector" $tools | nindent 6 }}
  template:
    metadata:
      {{- include "arakoon.podMetadata" $tools | nindent 6 }}
    spec:
      {{- include "arakoon.podSpec" $tools | nindent 6 }}
      # As the first process of a container, `sleep` ignores SIGTERM.
      terminationGracePeriodSeconds: 1
      containers:
        - name: tools
          {{- include "arakoon.container" (list . .Values.tools.resources) | nindent 10 }}
          command: [sleep, infinity]
          {{- include "arakoon.storeEnv" . | nindent 10 }}
            - name: TMPDIR
              value: /var/lib/arakoon
            {{- include "arakoon.more" (list $.Values.backup.extraEnv 12) }}
          volumeMounts:
            {{- include "arakoon.toolMounts" . | nindent 12 }}
            - { name: scratch, mountPath: /var/lib/arakoon }
            {{- if .Values.privateKey.existingSecret }}
            - { name: private-key, mountPath: /etc/arakoon-key, readOnly: true }
            {{- end }}
            {{- include "arakoon.more" (list $.Values.backup.extraVolumeMounts 12) }}
      volumes:
        {{- include "arakoon.toolVolumes" . | nindent 8 }}
        {{- include "arakoon.more" (list $.Values.backup.extraVolumes 8) }}
        - name: scratch
          emptyDir: {}
        {{- if .Values.privateKey.existingSecret }}
        {{- include "arakoon.privateKeyVolume" . | nindent 8 }}
        {{- end }}
{{- end }}
