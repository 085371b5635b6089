{{- include "millrace.validate" . -}}
{{- $name := include "millrace.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    millrace/revision: {{ .Release.Revision | quote }}
    millrace/fixed: {{ include "millrace.fixed" . | fromYaml | toJson | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # The first pod cannot become ready before the second has started.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.rollingUpdate.minReadySeconds }}
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "millrace.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/properties: {{ include "millrace.properties" . | sha256sum }}
        {{- if .Values.metrics.annotations }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9644"
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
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
                  matchLabels: {{- include "millrace.selector" . | nindent 20 }}
      {{- end }}
      {{- if .Values.racks.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.racks.nodeLabel }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "millrace.selector" . | nindent 14 }}
      initContainers:
        - name: read-rack
          {{- include "millrace.container" . | nindent 10 }}
          {{- include "millrace.command" (dict "root" . "scripts" (list "read-rack.sh")) | nindent 10 }}
          env:
            - { name: LABEL, value: {{ .Values.racks.nodeLabel | quote }} }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: run, mountPath: /run/millrace }
            - { name: api, mountPath: /etc/millrace/api, readOnly: true }
      {{- end }}
      containers:
        - name: millrace
          {{- include "millrace.container" . | nindent 10 }}
          {{- include "millrace.command" (dict "root" . "scripts" (list "common.sh" "start.sh")) | nindent 10 }}
          args:
            - --metrics-port=0.0.0.0:9644
            - --page-port=127.0.0.1:9480
            {{- with .Values.tieredStorage.url }}
            - {{ printf "--remote=%s" . | quote }}
            {{- end }}
            {{- with .Values.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            {{- include "millrace.credentialsEnv" . | nindent 12 }}
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODES_DOMAIN, value: {{ include "millrace.nodesDomain" . }} }
            - { name: CONTROLLERS, value: {{ include "millrace.controllers" . | quote }} }
            - { name: CLUSTER_ID, value: {{ include "millrace.clusterId" . | quote }} }
            {{- with .Values.external }}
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
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with .Values.tieredStorage.secretName }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: metrics, containerPort: 9644 }
          # The recovery of one large log can delay the response, so two minutes of silence are allowed.
          livenessProbe:
            httpGet: { port: metrics, path: /livez }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          readinessProbe:
            httpGet: { port: metrics, path: "/readyz{{ if .Values.rollingUpdate.strictReadiness }}?strict{{ end }}" }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 1
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            {{- include "millrace.credentialsMounts" . | nindent 12 }}
            - { name: data, mountPath: /var/lib/millrace }
            - { name: config, mountPath: /etc/millrace/config, readOnly: true }
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "millrace.credentialsVolumes" . | nindent 8 }}
        - { name: config, configMap: { name: {{ $name }} } }
        {{- if .Values.racks.enabled }}
        # Only the init container gets a token.
        - name: api
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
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
