{{- $fullname := include "arakoon.fullname" . }}
{{- $node := list . "node" }}
# Gives each pod its host name. A node becomes ready only after it has reached the others, so the names must
# resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: {{ $fullname }}-nodes
  labels:
    {{- include "arakoon.labels" $node | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "arakoon.selector" $node | nindent 4 }}
  ports:
    - { name: client, port: 4000 }
    - { name: peer, port: 4500 }
    - { name: http, port: 8000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $fullname }}
  labels:
    {{- include "arakoon.labels" $node | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "arakoon.selector" $node | nindent 6 }}
{{- range $group := include "arakoon.groups" . | fromJsonArray }}
{{- $resources := ternary $.Values.witness.resources $.Values.resources $group.isWitness }}
{{- $restores := and $.Values.restore.from (not $group.isWitness) }}
{{- $decrypts := and $restores $.Values.privateKey.existingSecret }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $group.name }}
  labels:
    {{- include "arakoon.labels" $node | nindent 4 }}
spec:
  # This number does not change the members. Only `arakoon member` does.
  replicas: {{ $group.count }}
  serviceName: {{ $fullname }}-nodes
  # No node becomes ready alone, so the pods must not wait for each other.
  podManagementPolicy: Parallel
  {{- if $group.isWitness }}
  # StatefulSets update at the same time, and the nodes need this vote while they restart.
  updateStrategy: { type: OnDelete }
  {{- end }}
  selector:
    matchLabels:
      {{- include "arakoon.selector" $node | nindent 6 }}
      {{- if not (and $.Values.manifestCompatible (eq $group.component "node")) }}
      app.kubernetes.io/component: {{ $group.component }}
      {{- end }}
  template:
    metadata:
      labels:
        {{- include "arakoon.podLabels" $node | nindent 8 }}
        app.kubernetes.io/component: {{ $group.component }}
      annotations:
        checksum/config: {{ include "arakoon.config" $ | sha256sum }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "arakoon.podSpec" $node | nindent 6 }}
      terminationGracePeriodSeconds: 120
      {{- with merge (empty $group.zone | ternary (dict) (dict $.Values.zoneLabel $group.zone)) $.Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq $.Values.podAntiAffinity "required" }}
          # Each node needs a machine of its own. Remove this to try the cluster on fewer machines.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "arakoon.selector" $node | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "arakoon.selector" $node | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        {{- with $.Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: {{ $.Values.zoneLabel }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "arakoon.selector" $node | nindent 14 }}
        {{- end }}
      {{- if $restores }}
      initContainers:
        - name: restore
          {{- include "arakoon.container" (list $ $resources) | nindent 10 }}
          args:
            - restore
            - --first-start
            - --config=/etc/arakoon/cluster.toml
            - --node=$(POD_NAME)
            - {{ printf "--from=%s" $.Values.restore.from | quote }}
            {{- with $.Values.restore.until }}
            {{- /* A number in a values file is a float, which would be printed with an exponent. */}}
            - {{ printf "--until=%v" (kindIs "string" . | ternary . (int64 .)) | quote }}
            {{- end }}
            {{- if $.Values.restore.resetUsers }}
            - --reset-users
            {{- end }}
            {{- if $decrypts }}
            - --decrypt-with=/etc/arakoon-key/key.txt
            {{- end }}
          {{- include "arakoon.storeEnv" $ | nindent 10 }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          volumeMounts:
            {{- include "arakoon.toolMounts" $ | nindent 12 }}
            - { name: data, mountPath: /var/lib/arakoon }
            {{- if $decrypts }}
            - { name: private-key, mountPath: /etc/arakoon-key, readOnly: true }
            {{- end }}
      {{- end }}
      containers:
        - name: arakoon
          {{- include "arakoon.container" (list $ $resources) | nindent 10 }}
          args: [serve, --config, /etc/arakoon/cluster.toml]
          env:
            - name: ARAKOON_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # A pod may find the volume of a removed member of its name. Unlike a flag, this suits every release.
            - name: ARAKOON_REJOIN
              value: "true"
            {{- include "arakoon.env" $ | nindent 12 }}
          ports:
            - { name: client, containerPort: 4000 }
            - { name: peer, containerPort: 4500 }
            {{- if $.Values.manifestCompatible }}
            - { name: proxy, containerPort: 6379 }
            {{- end }}
            - { name: http, containerPort: 8000 }
          # /livez also succeeds while the node loads its data or lacks a quorum, so no startup probe is needed.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            # A full disk must not hold up the update that makes room.
            httpGet: { path: "/readyz?exclude=disk", port: http }
            # DNS may return a pod's previous address for a while, which updates and drains must wait out.
            initialDelaySeconds: {{ $.Values.readinessDelaySeconds }}
            periodSeconds: 2
            timeoutSeconds: 2
          volumeMounts:
            {{- include "arakoon.toolMounts" $ | nindent 12 }}
            - { name: data, mountPath: /var/lib/arakoon }
            {{- if $.Values.tls.enabled }}
            - { name: peer-tls, mountPath: /etc/arakoon-peer-tls, readOnly: true }
            {{- end }}
      volumes:
        - name: config
          configMap: { name: {{ $fullname }} }
        {{- if $.Values.tls.enabled }}
        - name: tls
          secret: { secretName: {{ include "arakoon.tlsSecret" $ }}, defaultMode: 0440 }
        - name: peer-tls
          secret: { secretName: {{ include "arakoon.peerSecret" $ }}, defaultMode: 0440 }
        {{- end }}
        {{- if $decrypts }}
        {{- include "arakoon.privateKeyVolume" $ | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ ternary $.Values.witness.size $.Values.persistence.size $group.isWitness }} }
{{- end }}
