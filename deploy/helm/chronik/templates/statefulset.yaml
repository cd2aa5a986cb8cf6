{{- include "chronik.checkValues" . }}
{{- include "chronik.checkUpgrade" . }}
{{- $name := include "chronik.name" . }}
{{- $firstUser := (.Values.firstUser).secretName }}
{{- $security := deepCopy (.Values.podSecurityContext | default dict) }}
{{- if or (eq (toString .Values.openshift) "true") (and (eq (toString .Values.openshift) "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
  {{- range list "runAsUser" "runAsGroup" "fsGroup" }}
    {{- if eq (get $security . | int) 1000 }}
      {{- $_ := unset $security . }}
    {{- end }}
  {{- end }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "chronik.labels" . | nindent 4 }}
  annotations:
    chronik/founders: {{ .Values.founders | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  ordinals:
    start: 1
  # No founder becomes ready without the others.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "chronik.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "chronik.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- if or .Values.podAnnotations .Values.racks.byNode }}
      annotations:
        {{- with .Values.racks.byNode }}
        # A node reads its rack when it starts, so a change must restart the pods.
        chronik/racks: {{ join "," . | quote }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
      {{- if $value }}
      {{- dict $key $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      securityContext:
        {{- toYaml $security | nindent 8 }}
      {{- if eq .Values.antiAffinity "required" }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "chronik.selector" . | nindent 18 }}
      {{- else if eq .Values.antiAffinity "preferred" }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "chronik.selector" . | nindent 20 }}
      {{- end }}
      {{- if .Values.spreadOver }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.spreadOver | quote }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "chronik.selector" . | nindent 14 }}
      {{- end }}
      containers:
        - name: chronik
          image: {{ printf "%s:%v" .Values.image.repository (kindIs "int64" .Values.image.tag | ternary .Values.image.tag (.Values.image.tag | default .Chart.AppVersion)) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [chronik-server, start]
          {{- if $firstUser }}
          args: [{{ printf "--first-user=%s" (.Values.firstUser.name | default "admin") | quote }}, --first-user-password-file=/etc/chronik/first-user/password]
          {{- end }}
          env:
            {{- include "chronik.environment" . | nindent 12 }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: wal, containerPort: 9291}
            - {name: raft, containerPort: 5001}
            - {name: http, containerPort: 6092}
            {{- if (.Values.external).address }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # A rollout stops the next pod when this one is ready. A node serves (/readyz) before it has caught up (/syncz).
          readinessProbe:
            httpGet: {path: /syncz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # It answers during recovery too, which a restart would not shorten.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A node that ends says why in the last line of its log.
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chronik}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/chronik/tls, readOnly: true}
            {{- end }}
            {{- if $firstUser }}
            - {name: first-user, mountPath: /etc/chronik/first-user, readOnly: true}
            {{- end }}
            {{- if (.Values.mirrors).secretName }}
            - {name: mirrors, mountPath: /etc/chronik/mirrors, readOnly: true}
            {{- end }}
            {{- if (.Values.store).secretName }}
            - {name: store, mountPath: /etc/chronik/store, readOnly: true}
            {{- end }}
            {{- if .Values.racks.byNode }}
            - {name: racks, mountPath: /etc/chronik/racks, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- if or .Values.tls.secretName (.Values.mirrors).secretName (.Values.store).secretName .Values.racks.byNode .Values.extraVolumes }}
      volumes:
        {{- if .Values.tls.secretName }}
        - name: tls
          projected:
            # 0440: a node refuses a key that every user can read, and reads this one through fsGroup.
            defaultMode: 288
            sources:
              - secret:
                  name: {{ .Values.tls.secretName | quote }}
              {{- range $i, $secret := .Values.tls.nodeSecrets }}
              - secret:
                  name: {{ $secret | quote }}
                  # A pod starts even if the Secret of another node is missing.
                  optional: true
                  items:
                    - {key: tls.crt, path: node{{ add1 $i }}.crt}
                    - {key: tls.key, path: node{{ add1 $i }}.key}
              {{- end }}
        {{- end }}
        {{- with $firstUser }}
        - name: first-user
          projected:
            defaultMode: 288
            sources:
              - secret:
                  name: {{ quote . }}
                  # Node 1 does not start without it until the user exists. Afterwards no node reads it.
                  optional: true
        {{- end }}
        {{- with (.Values.mirrors).secretName }}
        - name: mirrors
          projected:
            # 0440: a node refuses a password that every user can read.
            defaultMode: 288
            sources:
              - secret:
                  name: {{ quote . }}
                  # A pod starts even if the Secret was deleted after a migration.
                  optional: true
        {{- end }}
        {{- with (.Values.store).secretName }}
        - name: store
          projected:
            # 0440: a node refuses keys that every user can read.
            defaultMode: 288
            sources:
              - secret:
                  name: {{ quote . }}
        {{- end }}
        {{- if .Values.racks.byNode }}
        - name: racks
          configMap:
            name: {{ $name }}-racks
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
