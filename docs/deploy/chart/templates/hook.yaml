{{- $fullname := include "arakoon.fullname" . }}
{{- $hook := list . "hook" }}
# Changes the members before Kubernetes changes the pods. A new member has no vote until its pod has caught up, and
# a pod stops only after its member has left.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $fullname }}-members
  labels:
    {{- include "arakoon.labels" $hook | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  cluster.toml: |
    {{- include "arakoon.config" . | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $fullname }}-members
  labels:
    {{- include "arakoon.labels" $hook | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # The Job must not change the members after Helm has given up, which by default takes five minutes.
  activeDeadlineSeconds: 270
  template:
    metadata:
      {{- include "arakoon.podMetadata" $hook | nindent 6 }}
    spec:
      {{- include "arakoon.podSpec" $hook | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: members
          {{- include "arakoon.container" (list . .Values.hook.resources) | nindent 10 }}
          args:
            - member
            - sync
            - /etc/arakoon-wanted/cluster.toml
            - --config=/etc/arakoon/cluster.toml
            - --before-update
            - --yes
            {{- if .Values.hook.allowOutage }}
            - --allow-outage
            {{- end }}
          env:
            {{- include "arakoon.namespaceEnv" . | nindent 12 }}
            - name: ARAKOON_PASSWORD
              valueFrom: { secretKeyRef: { {{ include "arakoon.passwordRef" . }}, optional: true } }
          volumeMounts:
            - { name: wanted, mountPath: /etc/arakoon-wanted, readOnly: true }
            - { name: config, mountPath: /etc/arakoon, readOnly: true }
            - { name: tls, mountPath: /etc/arakoon-tls, readOnly: true }
      # The hook connects by the settings before the upgrade. Some tools also run it before the installation.
      volumes:
        - name: wanted
          configMap: { name: {{ $fullname }}-members }
        - name: config
          configMap: { name: {{ $fullname }}, optional: true }
        - name: tls
          secret: { secretName: {{ include "arakoon.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }], optional: true }
