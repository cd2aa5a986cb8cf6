{{- if .Values.racks.byNode -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "chronik.name" . }}-racks
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "chronik.labels" . | nindent 4 }}
data:
  {{- range $i, $rack := .Values.racks.byNode }}
  node{{ add1 $i }}.toml: |
    kafka.broker.rack = {{ toJson $rack }}
  {{- end }}
{{- end }}
