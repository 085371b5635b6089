{{/* The properties that all nodes share. They do not depend on `replicas`, so that scaling restarts no pod. */}}
{{- define "millrace.properties" -}}
{{- $controllers := include "millrace.controllers" . | int -}}
{{- $protocol := include "millrace.protocol" . -}}
{{- $voters := list -}}
{{- range until $controllers -}}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . (include "millrace.name" $) . (include "millrace.nodesDomain" $)) -}}
{{- end -}}
{{- $protocols := list -}}
{{- range list "CLIENT" "INTERNAL" "CONTROLLER" }}{{ $protocols = append $protocols (printf "%s:%s" . $protocol) }}{{ end -}}
{{- $protocols = append $protocols (printf "EXTERNAL:%s" (include "millrace.externalProtocol" .)) -}}

{{- $own := dict
  "log.dirs" "/var/lib/millrace/data"
  "controller.quorum.voters" (join "," $voters)
  "controller.listener.names" "CONTROLLER"
  "controller.listener.enable" "true"
  "inter.broker.listener.name" "INTERNAL"
  "listener.security.protocol.map" (join "," $protocols) -}}
{{- if .Values.external.tlsSecretName -}}
{{- $_ := set $own "listener.name.external.ssl.keystore.type" "PEM" -}}
{{- $_ := set $own "listener.name.external.ssl.keystore.location" "/run/millrace/external-keystore.pem" -}}
{{- end -}}
{{- $reserved := concat (keys $own) (list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "log.dir" "metadata.log.dir" "machine.name" "machine.port.step" "machine.slot") -}}
{{- if .Values.racks.enabled }}{{ $reserved = append $reserved "broker.rack" }}{{ end -}}

{{- /* A pod waits for its controllers for as long as they take, instead of exiting after a minute. */ -}}
{{- $all := set $own "initial.broker.registration.timeout.ms" "2147483647" -}}
{{- $copies := min $controllers 3 -}}
{{- range list "default" "offsets.topic" "transaction.state.log" "share.coordinator.state.topic" -}}
{{- $_ := set $all (printf "%s.replication.factor" .) $copies -}}
{{- end -}}
{{- range list "min.insync.replicas" "transaction.state.log.min.isr" "share.coordinator.state.topic.min.isr" -}}
{{- $_ := set $all . (min $copies 2) -}}
{{- end -}}
{{- if .Values.sasl.secretName -}}
{{- $_ := set $all "sasl.enabled.mechanisms" "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" -}}
{{- range list "listener.name.internal.sasl.enabled.mechanisms" "listener.name.controller.sasl.enabled.mechanisms" "sasl.mechanism.inter.broker.protocol" "sasl.mechanism.controller.protocol" -}}
{{- $_ := set $all . "PLAIN" -}}
{{- end -}}
{{- else if .Values.tls.secretName -}}
{{- range list "internal" "controller" }}{{ $_ := set $all (printf "listener.name.%s.ssl.client.auth" .) "required" }}{{ end -}}
{{- end -}}
{{- if .Values.sasl.acls -}}
{{- $_ := set $all "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
{{- $_ := set $all "super.users" "User:admin" -}}
{{- end -}}

{{- range $name, $value := .Values.properties -}}
{{- if or (has $name $reserved) (and $.Values.tls.secretName (regexMatch "^ssl[.](key|trust)store[.](type|location)$" $name)) -}}
{{- fail (printf "properties: the chart sets %s by itself: leave it out" $name) -}}
{{- end -}}
{{- if and (kindIs "float64" $value) (gt (len (toJson $value)) 15) -}}
{{- fail (printf "properties: Helm may have rounded %s: put its value in quotes" $name) -}}
{{- end -}}
{{- /* Helm reads YAML numbers as floats, and would print 604800000 as 6.048e+08. */ -}}
{{- $text := ternary (toJson $value) (toString $value) (kindIs "float64" $value) -}}
{{- $_ := set $all $name (ternary (printf "User:admin;%s" $text) $text (and $.Values.sasl.acls (eq $name "super.users"))) -}}
{{- end -}}
{{- range $name, $value := $all }}
{{ $name }}={{ toString $value | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}
