{{- $fullname := include "arakoon.fullname" . }}
{{- $hook := list . "hook" }}
# Changes the members before Kubernetes changes the pods. A new member has no vote until its pod has caught up, and
# a pod stops only after its member has left.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $fullname }}-members
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $hook | nindent 4 }}
  annotations:
    {{- include "arakoon.hookAnnotations" -1 | nindent 4 }}
data:
  cluster.toml: |
    {{- include "arakoon.config" . | nindent 4 }}
  facts: |
    {{- include "arakoon.facts" . | nindent 4 }}
    service={{ $fullname }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
    {{- if not .Values.tls.certManager.enabled }}
    {{- if .Values.tls.enabled }}
    needs_tls={{ include "arakoon.tlsSecret" . }}
    {{- end }}
    {{- if and (include "arakoon.hasPeerTls" .) (not (include "arakoon.makesPeerSecret" .)) }}
    needs_peer-tls={{ include "arakoon.peerSecret" . }}
    {{- end }}
    {{- end }}
    {{- if and (include "arakoon.isPrivate" .Values.extraEnv) (include "arakoon.isPrivate" .Values.proxy.extraEnv) }}
    may_be_open=true
    {{- end }}
    {{- if include "arakoon.allowsOutage" . }}
    allows_outage=true
    {{- end }}
    {{- if include "arakoon.seesCluster" . }}
    {{- $live := lookup "v1" "ConfigMap" .Release.Namespace $fullname | dig "data" dict }}
    rendered_for={{ print (get $live "cluster.toml") (get $live "facts") | sha256sum }}
    next_revision={{ add1 .Release.Revision }}
    {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $fullname }}-members
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $hook | nindent 4 }}
  annotations:
    {{- include "arakoon.hookAnnotations" 0 | nindent 4 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # The Job must not change the members after Helm has given up, which by default takes five minutes.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "arakoon.podMetadata" $hook | nindent 6 }}
    spec:
      {{- include "arakoon.podSpec" $hook | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: members
          {{- include "arakoon.container" (list . .Values.hook.resources) | nindent 10 }}
          command:
            {{- include "arakoon.script" (list . "hook") | nindent 12 }}
          env:
            {{- include "arakoon.namespaceEnv" . | nindent 12 }}
            - name: ARAKOON_PASSWORD
            {{- if include "arakoon.hookHasPassword" . }}
              valueFrom: { secretKeyRef: { name: {{ $fullname }}-members, key: password } }
            - name: STORED_PASSWORD
            {{- end }}
              valueFrom: { secretKeyRef: { {{ include "arakoon.passwordRef" . }}, optional: true } }
          volumeMounts:
            - { name: wanted, mountPath: /etc/arakoon-wanted, readOnly: true }
            - { name: config, mountPath: /etc/arakoon, readOnly: true }
            - { name: tls, mountPath: /etc/arakoon-tls, readOnly: true }
            - { name: peer-tls, mountPath: /etc/arakoon-peer-tls, readOnly: true }
      # The hook connects by the settings before the upgrade. Some tools also run it before the installation.
      volumes:
        - name: wanted
          configMap: { name: {{ $fullname }}-members }
        - name: config
          configMap: { name: {{ $fullname }}, optional: true }
        - name: tls
          secret: { secretName: {{ include "arakoon.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }], optional: true }
        - name: peer-tls
          secret: { secretName: {{ include "arakoon.peerSecret" . }}, items: [{ key: ca.crt, path: ca.crt }], optional: true }
