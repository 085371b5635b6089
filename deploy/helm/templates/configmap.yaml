apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
data:
  # Pods read these two at their next start: a change restarts none.
  replicas: {{ .Values.replicas | quote }}
  maintenance: " {{ join " " .Values.maintenance }} "
  server.properties: |
    {{- include "millrace.properties" . | trim | nindent 4 }}
    {{- /* Also 1, which a volume with further brokers needs. It is not in the pods' checksum: their ports change with it. */}}
    machine.brokers={{ include "millrace.brokersPerPod" . }}
