{{/* Refuses values that do not fit together. values.schema.json checks each by itself. */}}
{{- define "chronik.checkValues" -}}
{{- $v := .Values }}
{{- $replicas := int $v.replicas }}
{{- $name := include "chronik.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) }}
  {{- fail (printf "%q cannot name a StatefulSet and a Service: set fullnameOverride to at most 52 lower-case letters, digits and hyphens, with a letter first" $name) }}
{{- end }}
{{- if eq (toString $v.enabled) "false" }}
  {{- fail (printf "enabled=false has no effect here: give the dependency \"condition: %s.enabled\"" .Chart.Name) }}
{{- end }}
{{- /* All charts of a release share .Release. With equal labels, each Service would lead to both clusters. */}}
{{- $claim := printf "chronik/%s" ($v.nameOverride | default "chronik") }}
{{- if ne (get .Release $claim | default .Template.BasePath) .Template.BasePath }}
  {{- fail "two clusters of this release have the same labels: give the new one its own nameOverride" }}
{{- end }}
{{- $_ := set .Release $claim .Template.BasePath }}
{{- if kindIs "float64" $v.image.tag }}
  {{- fail "Helm reads 2.0 in a values file as 2: put image.tag in quotes, or use --set" }}
{{- end }}
{{- if not (and $v.image.repository (or $v.image.tag (kindIs "int64" $v.image.tag) .Chart.AppVersion)) }}
  {{- fail "set image.repository and image.tag: only a released chart has a default tag" }}
{{- end }}
{{- if not (or $v.tls.secretName $v.insecure) }}
  {{- fail "set tls.secretName, or insecure=true to let everyone who can reach a pod do everything" }}
{{- end }}
{{- if and $v.insecure (or $v.tls.secretName $v.tls.nodeSecrets) }}
  {{- fail "tls and insecure=true contradict each other; to leave single ports open, name them in settings.insecure" }}
{{- end }}
{{- if and ($v.firstUser).secretName $v.insecure }}
  {{- fail "firstUser needs tls.secretName: with insecure=true nobody logs in" }}
{{- end }}
{{- if and ($v.external).address $v.insecure (not $v.external.insecure) }}
  {{- fail "external.address would open a cluster without TLS and passwords to the outside: set tls.secretName, or confirm with external.insecure=true" }}
{{- end }}
{{- if and (gt $replicas 0) (lt $replicas (int $v.founders)) (not $v.clusterId) }}
  {{- fail (printf "replicas is %d, but all %d founders are needed for the first start: lower founders for a new cluster, or set clusterId for one that exists" $replicas (int $v.founders)) }}
{{- end }}
{{- if and $v.racks.byNode $v.racks.podLabel }}
  {{- fail "set only one of racks.byNode and racks.podLabel" }}
{{- end }}
{{- range $key, $list := dict "racks.byNode" $v.racks.byNode "tls.nodeSecrets" $v.tls.nodeSecrets }}
  {{- if and $list (lt (len $list) $replicas) }}
    {{- fail (printf "%s has %d entries, but needs one for each of the %d nodes" $key (len $list) $replicas) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Refuses upgrades that would harm the installed cluster. lookup finds nothing in "helm template". */}}
{{- define "chronik.checkUpgrade" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "chronik.name" .) }}
  {{- $founders := dig "metadata" "annotations" "chronik/founders" "" . }}
  {{- if and $founders (ne $founders (toString $.Values.founders)) }}
    {{- fail (printf "founders must stay %s; change replicas to add or remove nodes" $founders) }}
  {{- end }}
  {{- $replicas := int $.Values.replicas }}
  {{- range $id := untilStep (add1 $replicas | int) (add1 .spec.replicas | int) 1 }}
    {{- if and (gt $replicas 0) (not (has (toString $id) (toStrings $.Values.removedNodes))) }}
      {{- fail (printf "replicas=%d would stop node %d: first run \"chronikctl cluster remove-node %d --wait\", then add %d to removedNodes" $replicas $id $id $id) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
