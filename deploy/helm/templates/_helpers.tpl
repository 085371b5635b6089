{{/* Not the chart's name, which an alias changes: that would rename the pods, and leave their volumes behind. */}}
{{- define "millrace.app" -}}
{{ .Values.nameOverride | default "millrace" }}
{{- end }}

{{/* Short enough for the names that Kubernetes derives from a StatefulSet's and a Job's. */}}
{{- define "millrace.name" -}}
{{- $app := include "millrace.app" . -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 48 | trimSuffix "-" -}}
{{- end }}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: {{ include "millrace.app" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
{{- end }}

{{- define "millrace.serviceHost" -}}
{{ include "millrace.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "millrace.nodesDomain" -}}
{{ include "millrace.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "millrace.protocol" -}}
{{ if .Values.sasl.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "millrace.externalProtocol" -}}
{{ if .Values.sasl.secretName }}SASL_{{ end }}{{ if or .Values.tls.secretName .Values.external.tlsSecretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* What the running cluster has, as JSON. Empty at the first install, and under `helm template`. */}}
{{- define "millrace.installed" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "millrace.name" .) -}}
{{- if $set -}}
{{- $revision := index $set.metadata.annotations "millrace/revision" -}}
{{- $record := lookup "v1" "Secret" .Release.Namespace (printf "sh.helm.release.v1.%s.v%s" .Release.Name $revision) -}}
{{- $isUnfinished := and (ne $revision "1") (not (has (dig "metadata" "labels" "status" "deployed" $record) (list "deployed" "superseded"))) -}}
{{- $fixed := index $set.metadata.annotations "millrace/fixed" | fromJson -}}
{{- $size := index $set.metadata.annotations "millrace/size" -}}
{{- /* A chart that records no size also sets no update strategy. */ -}}
{{- $hasDefaultStrategy := and (not $size) (hasKey $set.spec.updateStrategy "rollingUpdate") -}}
{{- merge (dict "replicas" $set.spec.replicas "isUnfinished" $isUnfinished "size" $size "hasDefaultStrategy" $hasDefaultStrategy) $fixed | toJson -}}
{{- else -}}
{{- /* To grow the volumes, the StatefulSet is deleted while its pods keep running. */ -}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace (include "millrace.name" .)).data -}}
{{- $voters := regexFind "(?m)^controller[.]quorum[.]voters=.*" (get . "server.properties") -}}
{{- dict "replicas" (int .replicas) "controllers" (splitList "," $voters | len | toString) | toJson -}}
{{- else }}{}{{ end -}}
{{- end -}}
{{- end }}

{{- define "millrace.controllers" -}}
{{- $installed := include "millrace.installed" . | fromJson -}}
{{ .Values.controllers | default $installed.controllers | default (ternary 3 1 (ge (int .Values.replicas) 3)) }}
{{- end }}

{{/* A cluster ID is 16 bytes in URL-safe base64. */}}
{{- define "millrace.clusterId" -}}
{{- $hash := printf "%s/%s" .Release.Namespace (include "millrace.name" .) | sha256sum -}}
{{ .Values.clusterId | default (printf "%sA" (trunc 21 $hash)) }}
{{- end }}

{{/* Nodes that differ in any of these cannot talk to each other, so a rolling update cannot change them. */}}
{{- define "millrace.fixed" -}}
controllers: {{ include "millrace.controllers" . | quote }}
clusterId: {{ include "millrace.clusterId" . | quote }}
protocol: {{ include "millrace.protocol" . | quote }}
{{- end }}

{{- define "millrace.validate" -}}
{{- $installed := include "millrace.installed" . | fromJson -}}
{{- $advice := dict "controllers" "restore it" "clusterId" "restore it" "protocol" "uninstall the release, which keeps the volumes, and install it with the new tls and sasl values" -}}
{{- range $name, $value := include "millrace.fixed" . | fromYaml -}}
{{- if and (hasKey $installed $name) (ne $value (get $installed $name)) -}}
{{- fail (printf "%s is %s in the running cluster and cannot change to %s: %s" $name (get $installed $name) $value (get $advice $name)) -}}
{{- end -}}
{{- end -}}
{{- if and $installed.size (ne $installed.size .Values.persistence.size) -}}
{{- fail (printf "persistence.size is %s in the StatefulSet, where it cannot change: follow \"Growing the volumes\" in docs/operate/kubernetes.md" $installed.size) -}}
{{- end -}}
{{- /* All charts of a release share .Release, so an alias can leave a mark there for the next one. */ -}}
{{- $mark := printf "millrace/%s" (include "millrace.app" .) -}}
{{- if hasKey .Release $mark -}}
{{- fail "this release has two clusters whose services would select each other's pods: give the new one a nameOverride" -}}
{{- end -}}
{{- $_ := set .Release $mark true -}}
{{- /* --reuse-values takes the last successful revision, and so would undo a scale-up that has timed out. */ -}}
{{- if and $installed.isUnfinished (lt (int .Values.replicas) (int $installed.replicas)) -}}
{{- fail (printf "an upgrade to %d replicas did not complete: repeat it with --set replicas=%d, or undo it with helm rollback" (int $installed.replicas) (int $installed.replicas)) -}}
{{- end -}}
{{- $controllers := include "millrace.controllers" . -}}
{{- if lt (int .Values.replicas) (int $controllers) -}}
{{- fail (printf "the cluster has %s controllers: set replicas to at least that" $controllers) -}}
{{- end -}}
{{- if and .Values.sasl.acls (not .Values.sasl.secretName) -}}
{{- fail "sasl.acls needs users: set sasl.secretName" -}}
{{- end -}}
{{- if and .Values.tieredStorage.secretName (not .Values.tieredStorage.url) -}}
{{- fail "tieredStorage.secretName has no effect without a store: set tieredStorage.url" -}}
{{- end -}}
{{- $hasZooConfig := contains "--zookeeper-config" (toJson .Values.extraArgs) -}}
{{- $hasTls := or .Values.tls.secretName .Values.external.tlsSecretName -}}
{{- if and .Values.zookeeper.enabled $hasTls (not (or .Values.sasl.secretName .Values.zookeeper.allowAnonymous $hasZooConfig)) -}}
{{- fail "anybody could read and write the znodes: set sasl.secretName, or zookeeper.allowAnonymous=true" -}}
{{- end -}}
{{- with .Values.external -}}
{{- if and (ne .type "None") (not $.Values.sasl.secretName) (not .allowAnonymous) -}}
{{- fail "anybody outside Kubernetes could read and write: set sasl.secretName, or external.allowAnonymous=true" -}}
{{- end -}}
{{- if and (ne .type "None") (eq (include "millrace.externalProtocol" $) "SASL_PLAINTEXT") (not .allowPlaintext) -}}
{{- fail "passwords would travel outside Kubernetes in the clear: set tls.secretName or external.tlsSecretName, or external.allowPlaintext=true" -}}
{{- end -}}
{{- if ne (eq .type "LoadBalancer") (not (empty .domain)) -}}
{{- fail "external.type=LoadBalancer and external.domain go together: set both, or neither" -}}
{{- end -}}
{{- if and .tlsSecretName (eq .type "None") -}}
{{- fail "external.tlsSecretName has no effect without outside access: set external.type" -}}
{{- end -}}
{{- if and .host (ne .type "NodePort") -}}
{{- fail "external.host has no effect unless external.type is NodePort" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* `mebibytes` is the default request. Beside a limit it is small, because it must not exceed that. */}}
{{- define "millrace.resources" -}}
{{- $resources := deepCopy (.root.Values.resources | default dict) -}}
{{- $memory := printf "%dMi" (ternary 256 (int .mebibytes) (not (empty ($resources.limits).memory))) -}}
{{ toJson (merge $resources (dict "requests" (dict "memory" $memory))) }}
{{- end }}

{{- define "millrace.container" -}}
image: {{ required "set image.repository to the repository to which you have pushed the image" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The kubelet turns $$ in a command into $, and expands $(NAME). */}}
{{- define "millrace.command" -}}
command:
  - bash
  - -c
  - |
    {{- range .scripts }}
    {{- $.root.Files.Get (printf "scripts/%s" .) | replace "$(" "$$(" | trim | nindent 4 }}
    {{- end }}
  - millrace
{{- end }}

{{- define "millrace.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ .Values.priorityClassName | quote }}
{{- end }}

{{- define "millrace.credentialsEnv" -}}
- { name: BOOTSTRAP, value: "{{ include "millrace.serviceHost" . }}:9092" }
- { name: PROTOCOL, value: {{ include "millrace.protocol" . }} }
{{- end }}

{{- define "millrace.credentialsVolumes" -}}
- { name: run, emptyDir: { medium: Memory } }
- { name: tmp, emptyDir: {} }
{{- range $name := list "tls" "sasl" }}
{{- with (get $.Values $name).secretName }}
- { name: {{ $name }}, secret: { secretName: {{ quote . }} } }
{{- end }}
{{- end }}
{{- end }}

{{- define "millrace.credentialsMounts" -}}
- { name: run, mountPath: /run/millrace }
- { name: tmp, mountPath: /tmp }
{{- range $name := list "tls" "sasl" }}
{{- if (get $.Values $name).secretName }}
- { name: {{ $name }}, mountPath: /etc/millrace/{{ $name }}, readOnly: true }
{{- end }}
{{- end }}
{{- end }}
