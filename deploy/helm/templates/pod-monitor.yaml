{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "millrace.name" . }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      {{- with .Values.metrics.tokenSecretName }}
      authorization:
        credentials: { name: {{ quote . }}, key: token }
      {{- end }}
      relabelings:
        # The dashboard and the alerts select jobs whose names start with "millrace".
        - { targetLabel: job, replacement: "millrace-{{ .Release.Namespace }}-{{ .Release.Name }}" }
{{- end }}
