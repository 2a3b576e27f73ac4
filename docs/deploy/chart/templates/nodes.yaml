{{- $fullname := include "arakoon.fullname" . }}
{{- $node := list . "node" }}
{{- $domain := include "arakoon.nodeDomain" (list . .Release.Namespace) }}
{{- /* kubernetes.yaml is edited by hand, and stays without the scripts. */}}
{{- $hasScripts := not (or .Values.manifestCompatible .Values.maintenance) }}
# Gives each pod its host name. A node becomes ready only after it has reached the others, so the names must
# resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: {{ $fullname }}-nodes
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (append $node "nodes") | nindent 4 }}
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
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $node | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "arakoon.selector" $node | nindent 6 }}
{{- range $group := include "arakoon.groups" . | fromJsonArray }}
{{- $resources := ternary $.Values.witness.resources $.Values.resources $group.isWitness }}
{{- $restores := and $.Values.restore.from (not $group.isWitness) (not $.Values.maintenance) }}
{{- $decrypts := and $restores $.Values.privateKey.existingSecret }}
{{- $leaves := and $hasScripts (not $group.isWitness) }}
{{- if $leaves }}
---
# Tells a stopping pod whether the release has shrunk.
apiVersion: v1
kind: Service
metadata:
  name: {{ $group.name }}-last
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (append $node "last-node") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "arakoon.selector" $node | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $group.name }}-{{ sub $group.count 1 }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $group.name }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $node | nindent 4 }}
spec:
  # This number does not change the members. Only `arakoon member` does.
  replicas: {{ $group.count }}
  serviceName: {{ $fullname }}-nodes
  # No node becomes ready alone, so the pods must not wait for each other.
  podManagementPolicy: Parallel
  {{- if $group.isWitness }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-0" $group.name) }}
  {{- $isDown := and $pod (dig "status" "containerStatuses" list $pod | first | default dict | dig "state" "running" "" | not) }}
  # StatefulSets update at the same time, and the nodes need the vote of a running witness while they restart.
  updateStrategy: { type: {{ if $isDown }}RollingUpdate{{ else }}OnDelete{{ end }} }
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
        {{- include "arakoon.podLabels" (append $node $group.component) | nindent 8 }}
      annotations:
        {{- $own := dict "checksum/config" (include "arakoon.config" $ | sha256sum) }}
        {{- merge $own $.Values.podAnnotations (dict "kubectl.kubernetes.io/default-container" "arakoon") | toYaml | nindent 8 }}
    spec:
      {{- include "arakoon.podSpec" $node | nindent 6 }}
      terminationGracePeriodSeconds: {{ if $.Values.maintenance }}1{{ else }}120{{ end }}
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
      {{- if or $restores $hasScripts }}
      initContainers:
      {{- end }}
      {{- if $restores }}
        - name: restore
          {{- include "arakoon.container" (list $ $resources) | nindent 10 }}
          {{- $options := list (printf "--from=%s" $.Values.restore.from) }}
          {{- with $.Values.restore.until }}
          {{- /* A number in a values file is a float, which would be printed with an exponent. */}}
          {{- $options = append $options (printf "--until=%v" (kindIs "string" . | ternary . (int64 .))) }}
          {{- end }}
          {{- if $.Values.restore.resetUsers }}{{ $options = append $options "--reset-users" }}{{ end }}
          {{- if $decrypts }}{{ $options = append $options "--decrypt-with=/etc/arakoon-key/key.txt" }}{{ end }}
          {{- $first := printf "%s-0" (include "arakoon.groups" $ | fromJsonArray | first).name }}
          {{- $job := printf "%s-first-start.%s.svc.%s" $fullname $.Release.Namespace $.Values.clusterDomain }}
          command:
            {{- include "arakoon.script" (concat (list $ "restore" $first $job) $options) | nindent 12 }}
          {{- include "arakoon.storeEnv" $ | nindent 10 }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          volumeMounts:
            {{- include "arakoon.toolMounts" $ | nindent 12 }}
            - { name: data, mountPath: /var/lib/arakoon }
            {{- if $decrypts }}
            - { name: private-key, mountPath: /etc/arakoon-key, readOnly: true }
            {{- end }}
            {{- include "arakoon.more" (list $.Values.extraVolumeMounts 12) }}
      {{- end }}
      {{- if $hasScripts }}
        - name: join
          {{- include "arakoon.container" (list $ $resources) | nindent 10 }}
          command:
            {{- include "arakoon.script" (list $ "join") | nindent 12 }}
          env:
            {{- include "arakoon.env" $ | nindent 12 }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          volumeMounts:
            {{- include "arakoon.toolMounts" $ | nindent 12 }}
      {{- end }}
      containers:
        - name: arakoon
          {{- include "arakoon.container" (list $ $resources) | nindent 10 }}
          {{- if $.Values.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          args: [serve, --config, /etc/arakoon/cluster.toml{{ range $.Values.extraArgs }}, {{ quote . }}{{ end }}]
          {{- end }}
          env:
            - name: ARAKOON_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # A pod may find the volume of a removed member of its name. Unlike a flag, this suits every release.
            - name: ARAKOON_REJOIN
              value: "true"
            {{- if and (ne (include "arakoon.peers" $) "require") (not (include "arakoon.isPrivate" $.Values.extraEnv)) }}
            # The values have chosen a peer port that accepts plain connections.
            - name: ARAKOON_PRIVATE_NETWORK
              value: "yes"
            {{- end }}
            {{- include "arakoon.env" $ | nindent 12 }}
            {{- include "arakoon.more" (list $.Values.extraEnv 12) }}
          ports:
            - { name: client, containerPort: 4000 }
            - { name: peer, containerPort: 4500 }
            {{- if $.Values.manifestCompatible }}
            - { name: proxy, containerPort: 6379 }
            {{- end }}
            - { name: http, containerPort: 8000 }
          {{- if and $leaves (gt (int $group.count) 1) }}
          lifecycle:
            preStop:
              exec:
                command:
                  {{- include "arakoon.script" (list $ "leave" $domain $group.count) | nindent 18 }}
          {{- end }}
          {{- if not $.Values.maintenance }}
          # /livez also succeeds while the node loads its data or lacks a quorum, so no startup probe is needed.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            {{- if $hasScripts }}
            exec:
              command:
                {{- include "arakoon.script" (list $ "ready" $domain) | nindent 16 }}
            {{- else }}
            # A full disk must not hold up the update that makes room.
            httpGet: { path: "/readyz?exclude=disk", port: http }
            {{- end }}
            # DNS may return a pod's previous address for a while, which updates and drains must wait out.
            initialDelaySeconds: {{ $.Values.readinessDelaySeconds }}
            periodSeconds: 2
            timeoutSeconds: 5
          {{- end }}
          volumeMounts:
            {{- include "arakoon.toolMounts" $ | nindent 12 }}
            - { name: data, mountPath: /var/lib/arakoon }
            {{- if include "arakoon.hasPeerTls" $ }}
            - { name: peer-tls, mountPath: /etc/arakoon-peer-tls, readOnly: true }
            {{- end }}
            {{- include "arakoon.more" (list $.Values.extraVolumeMounts 12) }}
      volumes:
        - name: config
          configMap: { name: {{ $fullname }} }
        {{- if $.Values.tls.enabled }}
        - name: tls
          secret: { secretName: {{ include "arakoon.tlsSecret" $ }}, defaultMode: 0440 }
        {{- end }}
        {{- if include "arakoon.hasPeerTls" $ }}
        - name: peer-tls
          secret: { secretName: {{ include "arakoon.peerSecret" $ }}, defaultMode: 0440 }
        {{- end }}
        {{- if $decrypts }}
        {{- include "arakoon.privateKeyVolume" $ | nindent 8 }}
        {{- end }}
        {{- include "arakoon.more" (list $.Values.extraVolumes 8) }}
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
