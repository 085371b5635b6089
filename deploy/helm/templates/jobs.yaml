{{- $name := include "millrace.name" . -}}
{{- $installed := include "millrace.installed" . | fromJson -}}
{{- $hasGrown := or ($installed.isUnfinished | default false) (gt (int .Values.replicas) (int ($installed.replicas | default .Values.replicas))) -}}
{{- $isHeld := and (not .Values.rollingUpdate.paused) (not (empty (include "millrace.isHeld" .))) -}}
{{- /* An upgrade of a parent chart can be this one's first install, when there is no cluster to ask. */ -}}
{{- $isAdded := and .Release.IsUpgrade (not $installed) -}}
{{- $jobs := list
  (dict "name" "check" "hook" "pre-upgrade" "weight" "0" "script" "check.sh")
  (dict "name" "drain" "hook" (ternary "pre-rollback" "pre-upgrade,pre-rollback" $isAdded) "weight" "1" "script" "drain.sh")
  (dict "name" "balance" "hook" (ternary "post-rollback" "post-upgrade,post-rollback" $isAdded) "weight" "0" "script" "balance.sh") -}}
{{- if $isAdded }}{{ $jobs = rest $jobs }}{{ end -}}
{{- range $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .name }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-weight: {{ .weight | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # A job may lose its connection to a pod that is stopping. The check retries by itself.
  backoffLimit: {{ ternary 0 2 (eq .name "check") }}
  template:
    metadata:
      labels: {{ toJson $.Values.podLabels }}
    spec:
      {{- include "millrace.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ .name }}
          {{- include "millrace.container" $ | nindent 10 }}
          {{- include "millrace.command" (dict "root" $ "scripts" (list "common.sh" "node-ids.sh" .script)) | nindent 10 }}
          env:
            {{- include "millrace.credentialsEnv" $ | nindent 12 }}
            - { name: REPLICAS, value: {{ $.Values.replicas | quote }} }
            - { name: BROKERS_PER_POD, value: {{ include "millrace.brokersPerPod" $ | quote }} }
            - { name: IS_INSTALL, value: {{ $.Release.IsInstall | quote }} }
            - { name: IS_HELD, value: {{ $isHeld | quote }} }
            - { name: HAS_GROWN, value: {{ $hasGrown | quote }} }
          resources: {{ include "millrace.resources" (dict "root" $ "mebibytes" 256) }}
          volumeMounts: {{- include "millrace.credentialsMounts" $ | nindent 12 }}
      volumes: {{- include "millrace.credentialsVolumes" $ | nindent 8 }}
{{- end }}
