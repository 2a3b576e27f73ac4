{{/* Names, labels and the parts that several pods share. Those for labels take the root context and a component. */}}

{{/* It leaves room for the suffixes, because the name of a StatefulSet has at most 52 characters. */}}
{{- define "arakoon.fullname" -}}
{{- $name := .Values.nameOverride | default .Chart.Name -}}
{{- $generated := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $generated | replace "." "-" | trunc 44 | trimSuffix "-" -}}
{{- end -}}

{{/* The domain below which each node has its name. It takes the root context and the namespace. */}}
{{- define "arakoon.nodeDomain" -}}
{{- $root := index . 0 -}}
{{ include "arakoon.fullname" $root }}-nodes.{{ index . 1 }}.svc.{{ $root.Values.clusterDomain }}
{{- end -}}

{{/* The nodes have the plain name. Other pods get a suffix, so that no selector of the nodes matches them. */}}
{{- define "arakoon.selector" -}}
{{- $root := index . 0 -}}
{{- $component := index . 1 -}}
app.kubernetes.io/name: {{ $root.Values.nameOverride | default $root.Chart.Name }}{{ if ne $component "node" }}-{{ $component }}{{ end }}
{{- if not $root.Values.manifestCompatible }}
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
{{- end }}
{{- end -}}

{{- define "arakoon.labels" -}}
{{- $root := index . 0 -}}
{{ include "arakoon.selector" . }}
{{- if not $root.Values.manifestCompatible }}
app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ $root.Chart.Name }}-{{ $root.Chart.Version | replace "+" "_" }}
{{- end }}
{{- with $root.Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* They hold no version, so that a new chart alone restarts no pod. */}}
{{- define "arakoon.podLabels" -}}
{{- $root := index . 0 -}}
{{ include "arakoon.selector" . }}
app.kubernetes.io/part-of: arakoon
{{- $values := eq (index . 1) "node" | ternary $root.Values $root.Values.proxy }}
{{- with merge (dict) $values.podLabels $root.Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The metadata of a pod that need not restart when the config changes. */}}
{{- define "arakoon.podMetadata" -}}
labels:
  {{- include "arakoon.podLabels" . | nindent 2 }}
{{- with (index . 0).Values.proxy.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "arakoon.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (.Values.serviceAccount.create | ternary (include "arakoon.fullname" .) "") -}}
{{- end -}}

{{- define "arakoon.podSpec" -}}
{{- $root := index . 0 -}}
{{- $component := index . 1 -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- /* The hook may run before the upgrade has created the account. */}}
{{- with ne $component "hook" | ternary (include "arakoon.serviceAccount" $root) "" }}
serviceAccountName: {{ . }}
{{- end }}
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
securityContext:
  {{- toYaml $root.Values.podSecurityContext | nindent 2 }}
{{- if ne $component "node" }}
{{- with $root.Values.proxy.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.proxy.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Takes the root context, the container's resources, and optionally another tag. */}}
{{- define "arakoon.container" -}}
{{- $root := index . 0 -}}
{{- $image := $root.Values.image -}}
{{- with slice . 2 | first }}{{ $image = mergeOverwrite (deepCopy $image) (dict "tag" . "digest" "") }}{{ end -}}
image: {{ $image.repository }}{{ if $image.digest }}@{{ $image.digest }}{{ else }}:{{ $image.tag | default $root.Chart.AppVersion }}{{ end }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources:
  {{- toYaml (index . 1) | nindent 2 }}
securityContext:
  {{- toYaml $root.Values.securityContext | nindent 2 }}
{{- end -}}

{{- define "arakoon.passwordRef" -}}
{{- if .Values.auth.existingSecret -}}
name: {{ .Values.auth.existingSecret }}, key: {{ .Values.auth.existingSecretKey }}
{{- else -}}
name: {{ include "arakoon.fullname" . }}, key: password
{{- end -}}
{{- end -}}

{{- define "arakoon.namespaceEnv" -}}
- name: POD_NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
{{- end -}}

{{/* The variables that the config file needs, and with which the tools find the cluster. */}}
{{- define "arakoon.env" -}}
{{ include "arakoon.namespaceEnv" . }}
- name: ARAKOON_PASSWORD
  valueFrom: { secretKeyRef: { {{ include "arakoon.passwordRef" . }} } }
- name: ARAKOON_CONFIG
  value: /etc/arakoon/cluster.toml
{{- end -}}

{{/* The `env` and `envFrom` of a container that also reaches the object store. `env` comes last, so it can be extended. */}}
{{- define "arakoon.storeEnv" -}}
{{- with .Values.objectStore.existingSecret -}}
envFrom:
  - secretRef: { name: {{ . }} }
{{ end -}}
env:
  {{- include "arakoon.env" . | nindent 2 }}
  {{- range $name, $value := .Values.objectStore.env }}
  - name: {{ $name }}
    value: {{ $value | quote }}
  {{- end }}
{{- end -}}

{{- define "arakoon.tlsSecret" -}}
{{- .Values.tls.secretName | default (printf "%s-tls" (include "arakoon.fullname" .)) -}}
{{- end -}}

{{- define "arakoon.peerSecret" -}}
{{- .Values.tls.peerSecretName | default (printf "%s-peer-tls" (include "arakoon.fullname" .)) -}}
{{- end -}}

{{/* It is empty unless clients must use TLS. */}}
{{- define "arakoon.requiresTls" -}}
{{- if and .Values.tls.enabled (eq .Values.tls.clients "require") }}true{{ end -}}
{{- end -}}

{{- define "arakoon.scheme" -}}
redis{{ if include "arakoon.requiresTls" . }}s{{ end }}
{{- end -}}

{{/* The files of a tool: the config, and the authority without the key. */}}
{{- define "arakoon.toolMounts" -}}
- { name: config, mountPath: /etc/arakoon, readOnly: true }
{{- if .Values.tls.enabled }}
- { name: tls, mountPath: /etc/arakoon-tls, readOnly: true }
{{- end }}
{{- end -}}

{{- define "arakoon.toolVolumes" -}}
- name: config
  configMap: { name: {{ include "arakoon.fullname" . }} }
{{- if .Values.tls.enabled }}
- name: tls
  secret: { secretName: {{ include "arakoon.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- end }}
{{- end -}}

{{- define "arakoon.privateKeyVolume" -}}
- name: private-key
  secret:
    secretName: {{ .Values.privateKey.existingSecret }}
    items: [{ key: {{ .Values.privateKey.existingSecretKey }}, path: key.txt }]
    # A missing key must not keep a node from starting long after its restore.
    optional: true
    defaultMode: 0440
{{- end -}}
