# Gives each pod its DNS name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chronik.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "chronik.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "chronik.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: wal, port: 9291, targetPort: wal}
    - {name: raft, port: 5001, targetPort: raft}
    - {name: http, port: 6092, targetPort: http}
---
# The bootstrap address of clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chronik.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "chronik.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "chronik.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
