{{- $name := include "millrace.name" . -}}
{{- $slots := include "millrace.slots" . | fromJsonArray -}}
# Every service includes pods that are not ready: nodes must find each other to become ready, and strict readiness
# fails on all pods while one is missing.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "millrace.selector" . | nindent 4 }}
  ports:
    {{- range $slots }}
    - { name: internal{{ .suffix }}, port: {{ add 9091 .offset }} }
    - { name: kafka{{ .suffix }}, port: {{ add 9092 .offset }} }
    {{- end }}
    - { name: controller, port: 9093 }
    {{- if .Values.zookeeper.enabled }}
    - { name: zookeeper, port: 2181 }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "millrace.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: metrics, port: 9644 }
    {{- if (.Values.registry).enabled }}
    - { name: registry, port: 8081 }
    {{- end }}
{{- $external := .Values.external }}
{{- if ne $external.type "None" }}
{{- range $id := until (int .Values.replicas) }}
{{- $annotations := deepCopy $external.annotations }}
{{- with $external.domain }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (printf "%s-%d.%s" $name $id .) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $id }}-external
  labels: {{- include "millrace.labels" $ | nindent 4 }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    {{- range $slots }}
    - name: kafka{{ .suffix }}
      port: {{ add 9094 .offset }}
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id .offset }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
