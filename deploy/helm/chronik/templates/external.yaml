{{- if (.Values.external).address }}
{{- $external := .Values.external }}
{{- $type := $external.type | default "LoadBalancer" }}
{{- $used := dict }}
{{- /* A stopped cluster keeps the load balancers of its founders. */}}
{{- range $i := until (.Values.replicas | default .Values.founders | int) }}
{{- $id := add1 $i | toString }}
{{- $pod := printf "%s-%s" (include "chronik.name" $) $id }}
{{- $own := toJson $external | replace "$(POD_NAME)" $pod | replace "$(NODE_ID)" $id | fromJson }}
{{- $port := splitList ":" $own.address | last | int }}
{{- if not (and (regexMatch `^([-A-Za-z0-9.]+|\[[0-9A-Fa-f:]+\]):[1-9][0-9]{0,4}$` $own.address) (le $port 65535)) }}
  {{- fail (printf "external.address of node %s is %q, which is not a HOST:PORT address" $id $own.address) }}
{{- end }}
{{- $key := eq $type "NodePort" | ternary (toString $port) $own.address }}
{{- if hasKey $used $key }}
  {{- fail "each node needs its own external.address: put $(POD_NAME) or $(NODE_ID) into it, and for NodePort into its port" }}
{{- end }}
{{- $_ := set $used $key true }}
{{- $ports := dict "name" "external" "port" $port "targetPort" "external" }}
{{- if eq $type "NodePort" }}
  {{- $_ := set $ports "nodePort" $port }}
{{- end }}
{{- $selector := set (include "chronik.selector" $ | fromYaml) "statefulset.kubernetes.io/pod-name" $pod }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-ext
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "chronik.labels" $ | nindent 4 }}
  {{- with $own.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* A node leads partitions before it has caught up with all others, which is when its pod becomes ready. */}}
  {{- $spec := dict "type" $type "publishNotReadyAddresses" true "selector" $selector "ports" (list $ports) }}
  {{- range $field, $value := $own.spec }}
    {{- if hasKey $spec $field }}
      {{- fail (printf "the chart sets %s itself: remove it from external.spec" $field) }}
    {{- end }}
    {{- $_ := set $spec $field $value }}
  {{- end }}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
