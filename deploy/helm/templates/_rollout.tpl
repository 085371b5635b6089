{{/* Each pod carries this, which shows whether the upgrade would replace it. */}}
{{- define "millrace.podChecksum" -}}
{{ print (include "millrace.podLabels" .) (include "millrace.podAnnotations" .) (include "millrace.podSpec" .) | sha256sum }}
{{- end }}

{{/*
Not empty if a rolling update would stop a running pod while another is broken. A StatefulSet replaces its last pod
first, whatever the state of the others, and `--no-hooks` skips the job that would refuse this.
*/}}
{{- define "millrace.isHeld" -}}
{{- $count := min .Values.replicas ((include "millrace.installed" . | fromJson).replicas | default 0) | int -}}
{{- $pods := list -}}
{{- $readyCount := 0 -}}
{{- range until (ternary $count 0 (gt $count 1)) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "millrace.name" $) .) -}}
{{- $pods = append $pods $pod -}}
{{- range dig "status" "conditions" list $pod -}}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $readyCount = add1 $readyCount }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if lt (int $readyCount) (len $pods) -}}
{{- $checksum := include "millrace.podChecksum" . -}}
{{- /* With strict readiness, an update does not get past the last pod while a node is missing. */ -}}
{{- range ternary (list (last $pods)) $pods (not (not .Values.rollingUpdate.strictReadiness)) -}}
{{- $isRunning := hasKey (dig "status" "containerStatuses" list . | first | default dict | dig "state" dict) "running" -}}
{{- if and $isRunning (ne $checksum (dig "metadata" "annotations" "checksum/pod" "" .)) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "millrace.updateStrategy" -}}
{{- if or .Values.rollingUpdate.paused (include "millrace.isHeld" .) -}}
{{- if (include "millrace.installed" . | fromJson).hasDefaultStrategy -}}
{{- $patch := `{"spec":{"updateStrategy":{"rollingUpdate":null}}}` -}}
{{- fail (printf "a pod is not ready or the update is paused, and Helm cannot pause this StatefulSet yet: wait for the pod, or run kubectl -n %s patch statefulset %s -p '%s', and upgrade again" .Release.Namespace (include "millrace.name" .) $patch) -}}
{{- end -}}
type: OnDelete
{{- else -}}
type: RollingUpdate
# Helm can remove this field for OnDelete only if it has set it.
rollingUpdate: { partition: 0 }
{{- end -}}
{{- end }}
