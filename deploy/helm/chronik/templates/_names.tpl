{{/* The name of the StatefulSet and of the Service for clients. */}}
{{- define "chronik.name" -}}
{{- $app := .Values.nameOverride | default "chronik" }}
{{- $named := and (contains "chronik" .Release.Name) (eq $app "chronik") }}
{{- .Values.fullnameOverride | default ($named | ternary .Release.Name (printf "%s-%s" .Release.Name $app)) -}}
{{- end }}

{{/* The DNS name of the Service for clients. */}}
{{- define "chronik.bootstrap" -}}
{{ include "chronik.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The DNS name of the headless Service. Each pod has its own name below it. */}}
{{- define "chronik.domain" -}}
{{ include "chronik.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "chronik.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default "chronik" | toYaml }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "chronik.labels" -}}
{{ include "chronik.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}
