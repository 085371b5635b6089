{{- include "millrace.validate" . -}}
{{- include "millrace.validateBrokers" . -}}
{{- $name := include "millrace.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    millrace/revision: {{ .Release.Revision | quote }}
    millrace/size: {{ .Values.persistence.size | quote }}
    millrace/fixed: {{ include "millrace.fixed" . | fromYaml | toJson | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # The first pod cannot become ready before the second has started.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.rollingUpdate.minReadySeconds }}
  updateStrategy: {{- include "millrace.updateStrategy" . | nindent 4 }}
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "millrace.podLabels" . | nindent 8 }}
      annotations:
        checksum/pod: {{ include "millrace.podChecksum" . | quote }}
        {{- include "millrace.podAnnotations" . | nindent 8 }}
    spec: {{- include "millrace.podSpec" . | nindent 6 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
