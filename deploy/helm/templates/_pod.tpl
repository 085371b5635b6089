{{/* The pod template of the nodes. It does not depend on `replicas`, so that scaling restarts no pod. */}}
{{- define "millrace.podLabels" -}}
{{ include "millrace.selector" . }}
{{- with .Values.podLabels }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "millrace.podAnnotations" -}}
checksum/properties: {{ include "millrace.properties" . | sha256sum }}
{{- if .Values.metrics.annotations }}
prometheus.io/scrape: "true"
prometheus.io/port: "9644"
{{- end }}
{{- with .Values.podAnnotations }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "millrace.podSpec" -}}
{{- $name := include "millrace.name" . -}}
{{ include "millrace.pod" . }}
serviceAccountName: {{ $name }}
terminationGracePeriodSeconds: {{ .Values.rollingUpdate.terminationGracePeriodSeconds }}
{{- if .Values.affinity }}
affinity: {{ toJson .Values.affinity }}
{{- else }}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "millrace.selector" . | nindent 14 }}
{{- end }}
{{- if .Values.racks.enabled }}
topologySpreadConstraints:
  - topologyKey: {{ .Values.racks.nodeLabel }}
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    labelSelector:
      matchLabels: {{- include "millrace.selector" . | nindent 8 }}
initContainers:
  - name: read-rack
    {{- include "millrace.container" . | nindent 4 }}
    {{- include "millrace.command" (dict "root" . "scripts" (list "read-rack.sh")) | nindent 4 }}
    env:
      - { name: LABEL, value: {{ .Values.racks.nodeLabel | quote }} }
      - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
    resources: {{ include "millrace.resources" (dict "root" . "mebibytes" 256) }}
    volumeMounts:
      - { name: run, mountPath: /run/millrace }
      - { name: api, mountPath: /etc/millrace/api, readOnly: true }
{{- end }}
containers:
  - name: millrace
    {{- include "millrace.container" . | nindent 4 }}
    {{- include "millrace.command" (dict "root" . "scripts" (list "common.sh" "start.sh")) | nindent 4 }}
    args:
      - --metrics-port=0.0.0.0:9644
      - --page-port=127.0.0.1:9480
      {{- with .Values.tieredStorage.url }}
      - {{ printf "--remote=%s" . | quote }}
      {{- end }}
      {{- with .Values.extraArgs }}{{ toYaml . | nindent 6 }}{{ end }}
    env:
      {{- include "millrace.credentialsEnv" . | nindent 6 }}
      - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
      - { name: NODES_DOMAIN, value: {{ include "millrace.nodesDomain" . }} }
      - { name: CONTROLLERS, value: {{ include "millrace.controllers" . | quote }} }
      - { name: CLUSTER_ID, value: {{ include "millrace.clusterId" . | quote }} }
      {{- if not ((.Values.resources).limits).memory }}
      - { name: MILLRACE_MEMORY_BYTES, valueFrom: { resourceFieldRef: { resource: requests.memory } } }
      {{- end }}
      {{- with .Values.external }}
      {{- if .tlsSecretName }}
      - { name: HAS_EXTERNAL_TLS, value: "true" }
      {{- end }}
      {{- if eq .type "LoadBalancer" }}
      - { name: EXTERNAL_HOST, value: "$(POD_NAME).{{ .domain }}" }
      {{- else if eq .type "NodePort" }}
      - { name: FIRST_NODE_PORT, value: {{ .firstNodePort | int | quote }} }
      {{- if .host }}
      - { name: EXTERNAL_HOST, value: {{ .host | quote }} }
      {{- else }}
      - { name: EXTERNAL_HOST, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
      {{- end }}
      {{- end }}
      {{- end }}
      {{- if (.Values.registry).enabled }}
      - { name: SERVES_REGISTRY, value: "true" }
      {{- end }}
      {{- if .Values.zookeeper.enabled }}
      - { name: ZOOKEEPER_PORT, value: "2181" }
      {{- if .Values.zookeeper.allowAnonymous }}
      - { name: ALLOWS_ANONYMOUS_ZNODES, value: "true" }
      {{- end }}
      {{- end }}
      {{- with .Values.metrics.tokenSecretName }}
      - { name: MILLRACE_METRICS_TOKEN, valueFrom: { secretKeyRef: { name: {{ quote . }}, key: token } } }
      {{- end }}
      {{- with .Values.extraEnv }}{{ toYaml . | nindent 6 }}{{ end }}
    {{- with .Values.tieredStorage.secretName }}
    envFrom:
      - secretRef: { name: {{ quote . }} }
    {{- end }}
    ports:
      {{- range include "millrace.slots" . | fromJsonArray }}
      - { name: kafka{{ .suffix }}, containerPort: {{ add 9092 .offset }} }
      {{- end }}
      - { name: metrics, containerPort: 9644 }
    # The recovery of one large log can delay the response, so two minutes of silence are allowed.
    livenessProbe:
      httpGet: { port: metrics, path: /livez }
      periodSeconds: 10
      timeoutSeconds: 10
      failureThreshold: 12
    readinessProbe:
      httpGet: { port: metrics, path: "/readyz{{ if .Values.rollingUpdate.strictReadiness }}?strict{{ end }}" }
      {{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
      # These versions ignore minReadySeconds when they update a parallel StatefulSet, so the probe makes the pause.
      initialDelaySeconds: {{ .Values.rollingUpdate.minReadySeconds }}
      {{- end }}
      periodSeconds: 2
      timeoutSeconds: 3
      failureThreshold: 1
    resources: {{ include "millrace.resources" (dict "root" . "mebibytes" (mul 512 (include "millrace.brokersPerPod" .))) }}
    volumeMounts:
      {{- include "millrace.credentialsMounts" . | nindent 6 }}
      - { name: data, mountPath: /var/lib/millrace }
      - { name: config, mountPath: /etc/millrace/config, readOnly: true }
      {{- if .Values.external.tlsSecretName }}
      - { name: external-tls, mountPath: /etc/millrace/external-tls, readOnly: true }
      {{- end }}
      {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 6 }}{{ end }}
volumes:
  {{- include "millrace.credentialsVolumes" . | nindent 2 }}
  - { name: config, configMap: { name: {{ $name }} } }
  {{- with .Values.external.tlsSecretName }}
  - { name: external-tls, secret: { secretName: {{ quote . }} } }
  {{- end }}
  {{- if .Values.racks.enabled }}
  # Only the init container gets a token.
  - name: api
    projected:
      sources:
        - serviceAccountToken: { path: token }
        - configMap: { name: kube-root-ca.crt }
  {{- end }}
  {{- with .Values.extraVolumes }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}
