{{- if .Values.networkPolicy.enabled }}
{{- range $component := include "arakoon.probesBackup" . | empty | ternary (list) (list "backup") | concat (list "node" "proxy") }}
{{- $part := list $ $component }}
{{- $isNode := eq $component "node" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "arakoon.fullname" $ }}{{ if not $isNode }}-{{ $component }}{{ end }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" $part | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "arakoon.selector" $part | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- if eq $component "backup" }}
    - ports:
        - port: 8000
      from:
        - podSelector:
            matchLabels:
              {{- include "arakoon.selector" (list $ "test") | nindent 14 }}
    {{- else }}
    - ports:
        {{- if $isNode }}
        - port: 4000
        {{- end }}
        {{- if or (not $isNode) $.Values.manifestCompatible }}
        - port: 6379
        {{- end }}
      {{- with $.Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/part-of: arakoon
              {{- if not $.Values.manifestCompatible }}
              app.kubernetes.io/instance: {{ quote $.Release.Name }}
              {{- end }}
        {{- /* The user may replace the label above, but not those of the selectors. */}}
        {{- range list "node" "proxy" "backup" "tools" "metrics" "hook" "test" }}
        - podSelector:
            matchLabels:
              {{- include "arakoon.selector" (list $ .) | nindent 14 }}
        {{- end }}
      {{- end }}
    {{- end }}
    - ports:
        - port: 8000
      {{- with $.Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if $isNode }}
    # Only the nodes need the peer port.
    - ports:
        - port: 4500
        # The readiness probe asks the other nodes for a master.
        - port: 8000
      from:
        - podSelector:
            matchLabels:
              {{- include "arakoon.selector" $part | nindent 14 }}
    {{- end }}
{{- end }}
{{- end }}
