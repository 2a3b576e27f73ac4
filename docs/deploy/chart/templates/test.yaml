{{- $test := list . "test" }}
# `helm test` passes if the cluster has a master with a quorum, no node's data differs, and the backup saves.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "arakoon.fullname" . }}-test
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.podLabels" $test | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "arakoon.podSpec" $test | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: status
      {{- include "arakoon.container" (list . .Values.hook.resources) | nindent 6 }}
      {{- if include "arakoon.probesBackup" . }}
      command:
        {{- include "arakoon.script" (list . "test" (printf "%s-backup" (include "arakoon.fullname" .))) | nindent 8 }}
      {{- else }}
      args: [status]
      {{- end }}
      env:
        {{- include "arakoon.env" . | nindent 8 }}
      volumeMounts:
        {{- include "arakoon.toolMounts" . | nindent 8 }}
  volumes:
    {{- include "arakoon.toolVolumes" . | nindent 4 }}
