{{/* --reuse-values brings no default for a value that the installed chart did not have. */}}
{{- define "millrace.brokersPerPod" -}}
{{ .Values.brokersPerPod | default 1 | int }}
{{- end }}

{{/* As a JSON list: for each broker of a pod, the suffix of its ports' names and what it adds to their numbers. */}}
{{- define "millrace.slots" -}}
{{- $slots := list -}}
{{- range until (include "millrace.brokersPerPod" . | int) -}}
{{- $slots = append $slots (dict "suffix" (ternary "" (printf "-%d" (add1 .)) (eq . 0)) "offset" (mul . 100)) -}}
{{- end -}}
{{ toJson $slots }}
{{- end }}

{{/* Empty at the first install, and under `helm template`. */}}
{{- define "millrace.installedBrokersPerPod" -}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace (include "millrace.name" .)).data -}}
{{ regexFind "(?m)^machine[.]brokers=.*" (get . "server.properties") | trimPrefix "machine.brokers=" | default "1" }}
{{- end -}}
{{- end }}

{{- define "millrace.validateBrokers" -}}
{{- $count := include "millrace.brokersPerPod" . -}}
{{- $replicas := int .Values.replicas -}}
{{- /* The jobs would drain brokers that they do not know of. */ -}}
{{- $texts := .Values.extraArgs | default list -}}
{{- range .Values.extraEnv }}{{ $texts = append $texts (toString .name) }}{{ end -}}
{{- range concat $texts (keys .Values.properties) -}}
{{- if regexMatch "^(--brokers|(--set=)?machine[.]brokers|KAFKA_(CFG_)?MACHINE_BROKERS)(=|$)" . -}}
{{- fail (printf "%s: the services and the jobs must know the number of brokers: set brokersPerPod instead" .) -}}
{{- end -}}
{{- end -}}
{{- /* The job that fills new pods would compete with the pods that fill or remove their own brokers. */ -}}
{{- $before := include "millrace.installedBrokersPerPod" . | default $count -}}
{{- if and (ne $before $count) (gt $replicas (int ((include "millrace.installed" . | fromJson).replicas | default $replicas))) -}}
{{- fail (printf "brokersPerPod is %s in the running cluster: change it and raise replicas in separate upgrades" $before) -}}
{{- end -}}
{{- if and (ne $count "1") (eq .Values.external.type "NodePort") (gt $replicas 100) -}}
{{- fail "the node ports of more than 100 pods would overlap those of further brokers: set external.type=LoadBalancer" -}}
{{- end -}}
{{- end }}
