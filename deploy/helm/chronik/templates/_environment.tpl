{{/*
The variables of a node. They do not depend on replicas, so adding a node restarts no other.
*/}}
{{- define "chronik.environment" -}}
{{- $variables := dict }}
{{- include "chronik.addVariables" (list $variables "CHRONIK" .Values.settings) }}
{{- include "chronik.addVariables" (list $variables "CHRONIK_KAFKA" .Values.kafka) }}
{{- $own := include "chronik.ownVariables" (list . $variables) | fromYaml }}
{{- $_ := unset $variables "CHRONIK_INSECURE" }}
{{- range $name, $_ := $variables }}
  {{- if or (hasKey $own $name) (and (eq $name "CHRONIK_KAFKA_BROKER_RACK") (or $.Values.racks.byNode $.Values.racks.podLabel)) }}
    {{- fail (printf "the chart sets %s itself: remove it from settings or kafka" $name) }}
  {{- end }}
{{- end -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: NODE_ID
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
{{- with .Values.racks.podLabel }}
- name: CHRONIK_KAFKA_BROKER_RACK
  valueFrom:
    fieldRef:
      fieldPath: {{ printf "metadata.labels['%s']" . | quote }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- range $name, $value := merge $own $variables }}
- name: {{ $name }}
  value: {{ $value | quote }}
{{- end }}
{{- end }}

{{/* The variables that the chart sets, as a YAML map. The arguments are the context and the user's variables. */}}
{{- define "chronik.ownVariables" -}}
{{- $root := index . 0 }}
{{- $given := index . 1 }}
{{- $v := $root.Values }}
{{- $domain := include "chronik.domain" $root }}
{{- $peers := list }}
{{- range until (int $v.founders) }}
  {{- $peers = append $peers (printf "%d@%s-%d.%s" (add1 .) (include "chronik.name" $root) (add1 .) $domain) }}
{{- end }}
{{- $insecure := list ($v.insecure | ternary "kafka,wal,raft,http" "http") (get $given "CHRONIK_INSECURE") }}
CHRONIK_NODE_ID: hostname
CHRONIK_PEERS: {{ join "," $peers }}
{{- /* Below the mount point, which may hold lost+found. */}}
CHRONIK_DATA_DIR: /var/lib/chronik/data
CHRONIK_READ_KAFKA_ENV: "false"
CHRONIK_INSECURE: {{ compact $insecure | join "," | quote }}
CHRONIK_HTTP: 0.0.0.0:6092
CHRONIK_BIND_WAL: 0.0.0.0:9291
CHRONIK_BIND_RAFT: 0.0.0.0:5001
CHRONIK_ADVERTISE_WAL: $(POD_NAME).{{ $domain }}:9291
CHRONIK_ADVERTISE_RAFT: $(POD_NAME).{{ $domain }}:5001
{{- if ($v.external).address }}
  {{- /* The first listener keeps the name that a node gives its only one, so its clients continue during the rollout. */}}
  {{- $auth := get $given "CHRONIK_KAFKA_SSL_CLIENT_AUTH" }}
  {{- $inside := $v.insecure | ternary "PLAINTEXT" (empty $auth | ternary "SASL_SSL" "SSL") }}
  {{- $outside := $v.insecure | ternary "PLAINTEXT" (eq $auth "required" | ternary "SSL" "SASL_SSL") }}
CHRONIK_KAFKA_LISTENERS: {{ $inside }}://0.0.0.0:9092,EXTERNAL://0.0.0.0:9094
CHRONIK_KAFKA_ADVERTISED_LISTENERS: {{ printf "%s://$(POD_NAME).%s:9092,EXTERNAL://%s" $inside $domain $v.external.address | quote }}
CHRONIK_KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: EXTERNAL:{{ $outside }}
{{- else if not (hasKey $given "CHRONIK_KAFKA_LISTENERS") }}
CHRONIK_BIND_KAFKA: 0.0.0.0:9092
CHRONIK_ADVERTISE_KAFKA: $(POD_NAME).{{ $domain }}:9092
{{- end }}
{{- if and ($v.firstUser).secretName (or (get $given "CHRONIK_KAFKA_SUPER_USERS") (eq (get $given "CHRONIK_KAFKA_AUTHORIZER_CLASS_NAME") "[]")) }}
  {{- fail "firstUser needs a cluster that begins closed: remove it, or remove super.users and an empty authorizer.class.name from kafka" }}
{{- end }}
{{- with $v.clusterId }}
CHRONIK_CLUSTER_ID: {{ quote . }}
{{- end }}
{{- if $v.tls.secretName }}
CHRONIK_TLS_CA: /etc/chronik/tls/ca.crt
CHRONIK_TLS_CERT: /etc/chronik/tls/node$(NODE_ID).crt
CHRONIK_TLS_KEY: /etc/chronik/tls/node$(NODE_ID).key
{{- end }}
{{- if ($v.mirrors).secretName }}
CHRONIK_MIRRORS_DIR: /etc/chronik/mirrors
{{- end }}
{{- if ($v.store).secretName }}
  {{- if not (get $given "CHRONIK_STORE_URL") }}
    {{- fail "store.secretName needs settings.store.url" }}
  {{- end }}
  {{- if not (hasKey $given "CHRONIK_STORE_CREDENTIALS") }}
CHRONIK_STORE_CREDENTIALS: /etc/chronik/store/store.keys
  {{- end }}
{{- end }}
{{- if $v.racks.byNode }}
CHRONIK_CONFIG: /etc/chronik/racks/node$(NODE_ID).toml
{{- end }}
{{- end }}

{{/*
Adds settings to a map of variables. The arguments are that map, the prefix of the names, and the settings.
They may be nested, because "--set kafka.num.partitions=3" nests them.
*/}}
{{- define "chronik.addVariables" -}}
{{- $variables := index . 0 }}
{{- $prefix := index . 1 }}
{{- range $key, $value := index . 2 }}
  {{- $name := printf "%s_%s" $prefix ($key | upper | replace "." "_") }}
  {{- if kindIs "map" $value }}
    {{- include "chronik.addVariables" (list $variables $name $value) }}
  {{- else if hasKey $variables $name }}
    {{- fail (printf "%s is set twice, once with dots in its name and once nested; with --set, write a\\.b" $name) }}
  {{- else if not (kindIs "invalid" $value) }}
    {{- $_ := set $variables $name (include "chronik.text" (list $name $value)) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A value as the text of a variable. The arguments are the name of the variable and the value. */}}
{{- define "chronik.text" -}}
{{- $name := index . 0 }}
{{- $value := index . 1 }}
{{- $empty := hasPrefix "CHRONIK_KAFKA_" $name | ternary "[]" "" }}
{{- if kindIs "string" $value }}
  {{- $value | default $empty }}
{{- else if kindIs "slice" $value }}
  {{- join (eq $name "CHRONIK_KAFKA_SUPER_USERS" | ternary ";" ",") $value | default $empty }}
{{- else if and (kindIs "float64" $value) (ge $value 9007199254740992.0) }}
  {{- fail (printf "Helm rounds the number for %s: put it in quotes" $name) }}
{{- else }}
  {{- /* toString would write large numbers with an exponent. */}}
  {{- toJson $value }}
{{- end }}
{{- end }}
