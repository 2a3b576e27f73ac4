{{- $fullname := include "arakoon.fullname" . }}
{{- $proxy := list . "proxy" }}
{{- $tls := include "arakoon.requiresTls" . }}
{{- $acceptsBoth := and .Values.tls.enabled (eq .Values.tls.clients "accept") }}
# The one address for applications.
apiVersion: v1
kind: Service
metadata:
  name: {{ $fullname }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "arakoon.selector" $proxy | nindent 4 }}
  ports:
    - { name: proxy, port: {{ .Values.service.port }}, targetPort: proxy }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $fullname }}-proxy
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $proxy | nindent 4 }}
spec:
  maxUnavailable: 1
  # A proxy without a master is not ready, and must not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "arakoon.selector" $proxy | nindent 6 }}
---
# The proxies run apart from the nodes, so their clients keep their connections whichever node stops.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $fullname }}-proxy
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $proxy | nindent 4 }}
spec:
  replicas: {{ .Values.proxy.replicaCount }}
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels:
      {{- include "arakoon.selector" $proxy | nindent 6 }}
  template:
    metadata:
      {{- include "arakoon.podMetadata" $proxy | nindent 6 }}
    spec:
      {{- include "arakoon.podSpec" $proxy | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.proxy.stopDelaySeconds 60 }}
      affinity:
        # The drain of a node's machine should stop no proxy, and no drain should stop two.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "node" "proxy" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "arakoon.selector" (list $ .) | nindent 20 }}
            {{- end }}
      containers:
        - name: proxy
          {{- include "arakoon.container" (list . .Values.proxy.resources .Values.proxy.imageTag) | nindent 10 }}
          args:
            - proxy
            - --listen=0.0.0.0:6379
            - --http=0.0.0.0:8000
            - --connect={{ include "arakoon.seeds" (list . "$(POD_NAMESPACE)") }}
            - --timeout={{ .Values.proxy.timeout }}
            - --memory={{ .Values.proxy.bufferMemory }}
            {{- if $tls }}
            - --cacert=/etc/arakoon-tls/ca.crt
            {{- else if $acceptsBoth }}
            - --listen-plain
            {{- end }}
            {{- if or $tls $acceptsBoth }}
            - --listen-cert=/etc/arakoon-tls/tls.crt
            - --listen-key=/etc/arakoon-tls/tls.key
            {{- end }}
            {{- range .Values.proxy.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "arakoon.namespaceEnv" . | nindent 12 }}
            # The proxy logs in only to ask for the members. Clients need their own password.
            - name: REDISCLI_AUTH
              valueFrom: { secretKeyRef: { {{ include "arakoon.passwordRef" . }} } }
            {{- include "arakoon.more" (list $.Values.proxy.extraEnv 12) }}
          ports:
            - { name: proxy, containerPort: 6379 }
            - { name: http, containerPort: 8000 }
          lifecycle:
            # Connections still arrive until every machine has removed the pod from the Service.
            preStop:
              exec: { command: [sleep, "{{ .Values.proxy.stopDelaySeconds }}"] }
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            # All proxies lack a master during a failover, and must stay in the Service meanwhile.
            failureThreshold: 15
          {{- if or $tls $acceptsBoth .Values.proxy.extraVolumes }}
          volumeMounts:
            {{- if or $tls $acceptsBoth }}
            - { name: tls, mountPath: /etc/arakoon-tls, readOnly: true }
            {{- end }}
            {{- include "arakoon.more" (list $.Values.proxy.extraVolumeMounts 12) }}
      volumes:
        {{- if or $tls $acceptsBoth }}
        - name: tls
          secret: { secretName: {{ include "arakoon.tlsSecret" . }}, defaultMode: 0440 }
        {{- end }}
        {{- include "arakoon.more" (list $.Values.proxy.extraVolumes 8) }}
          {{- end }}
