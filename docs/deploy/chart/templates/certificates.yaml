{{- if include "arakoon.makesPeerSecret" . }}
{{- $data := lookup "v1" "Secret" .Release.Namespace (include "arakoon.peerSecret" .) | dig "data" dict }}
{{- if not $data }}
{{- /* Nothing renews this certificate, so it must not expire. The authority's key is dropped, and signs no other. */}}
{{- $authority := genCA (printf "%s-peer-ca" (include "arakoon.fullname" .)) 36500 }}
{{- $own := genSignedCert (include "arakoon.fullname" .) nil (include "arakoon.peerNames" . | fromJsonArray) 36500 $authority }}
{{- $data = dict "tls.crt" (b64enc $own.Cert) "tls.key" (b64enc $own.Key) "ca.crt" (b64enc $authority.Cert) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "arakoon.peerSecret" . }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- include "arakoon.labels" (list . "node") | nindent 4 }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- if .Values.tls.certManager.enabled }}
{{- $fullname := include "arakoon.fullname" . }}
{{- $labels := include "arakoon.labels" (list . "node") }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- $namespace := .Release.Namespace }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $fullname }}-self-signed
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selfSigned: {}
{{- range empty $issuer | ternary (list "peer-ca" "ca") (list "peer-ca") }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $fullname }}-{{ . }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  isCA: true
  commonName: {{ $fullname }}-{{ . }}
  secretName: {{ $fullname }}-{{ . }}
  duration: 87600h
  # A renewal keeps the key, so the certificates that it has signed stay valid.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { kind: Issuer, name: {{ $fullname }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $fullname }}-{{ . }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  ca: { secretName: {{ $fullname }}-{{ . }} }
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $fullname }}
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  secretName: {{ include "arakoon.tlsSecret" . }}
  commonName: {{ $fullname }}
  usages: [digital signature, server auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: {{ $issuer | default (dict "kind" "Issuer" "name" (printf "%s-ca" $fullname)) | toJson }}
  dnsNames:
    - {{ $fullname }}
    {{- range list $fullname (printf "*.%s-nodes" $fullname) }}
    - "{{ . }}.{{ $namespace }}"
    - "{{ . }}.{{ $namespace }}.svc"
    - "{{ . }}.{{ $namespace }}.svc.{{ $.Values.clusterDomain }}"
    {{- end }}
    {{- range .Values.tls.certManager.extraDnsNames }}
    - {{ quote . }}
    {{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $fullname }}-peer
  {{- include "arakoon.namespace" $ }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  secretName: {{ include "arakoon.peerSecret" . }}
  commonName: {{ $fullname }}-witness-0
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: { kind: Issuer, name: {{ $fullname }}-peer-ca }
  dnsNames: {{ include "arakoon.peerNames" . }}
{{- end }}
