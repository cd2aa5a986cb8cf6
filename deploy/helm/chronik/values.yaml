# docs/kubernetes.md is the guide. Set either tls.secretName or insecure.

# For "condition: chronik.enabled" in a chart that depends on this one.
enabled: true

image:
  repository: ghcr.io/chronik-io/chronik
  # Empty for the version of a released chart. The chart in a clone needs a tag.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The number of nodes. Pod NAME-1 is node 1.
replicas: 3
# Nodes 1 to this number form the cluster at its first start: 1, 3 or 5. It never changes afterwards.
founders: 3
# The nodes that "chronikctl cluster remove-node" has removed. An upgrade lowers replicas only by these.
removedNodes: []
# Set this after the first start to the id that "chronikctl status" shows, so that empty volumes never found a second cluster.
clusterId: ""

tls:
  # A Secret with ca.crt, optionally ca.crl, and for each node nodeID.crt and nodeID.key.
  secretName: ""
  # Instead of nodeID.crt and nodeID.key in that Secret: Secrets with tls.crt and tls.key, for node 1, node 2 and so on.
  nodeSecrets: []
# Run without TLS and authentication: whoever can reach a pod can do everything.
insecure: false

# The super user of a new cluster with TLS. A cluster that has a super user is left as it is.
firstUser:
  name: admin
  # A Secret with the key "password". It can be deleted once the user exists.
  secretName: ""

# A listener for clients outside Kubernetes, and a Service NAME-ID-ext for each node.
external:
  # Where clients reach a node, such as $(POD_NAME).example.com:9094 or example.com:3009$(NODE_ID). Empty turns the listener off.
  address: ""
  # LoadBalancer, NodePort (the port of the address is the node port), or ClusterIP behind a proxy that passes TLS through.
  type: LoadBalancer
  # Of each Service; spec takes fields such as loadBalancerSourceRanges. $(POD_NAME) and $(NODE_ID) are replaced.
  annotations: {}
  spec: {}
  # Confirms that a cluster without TLS is opened: whoever can reach a Service can do everything.
  insecure: false

mirrors:
  # A Secret with the logins of mirrors: NAME.properties for each, and the stores that these name. Changes need no restart.
  secretName: ""

store:
  # A Secret with store.keys, the credentials of the bucket in settings.store.url: docs/reference/store.md. Changes need no restart.
  secretName: ""

racks:
  # The racks of node 1, node 2 and so on.
  byNode: []
  # Or a label of the pod that holds its rack. From version 1.35 on, Kubernetes sets topology.kubernetes.io/zone.
  podLabel: ""

# Chronik's own settings, and Kafka's: docs/reference/settings.md. $(POD_NAME) and $(NODE_ID) in a value are replaced.
settings:
  log_format: json
  # The http port is open to other pods and has no authentication.
  http_profiles: false
kafka: {}

persistence:
  # Kubernetes allows no change of these two in an upgrade.
  size: 20Gi
  # Empty for the default class.
  storageClass: ""

# A node adapts its budgets to the memory limit. It needs 256Mi, and 2Gi for full speed.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# Whether nodes must run on different machines: required, preferred or none.
antiAffinity: required
# Nodes are spread evenly over the values of this label of machines, where possible. Empty turns that off.
spreadOver: topology.kubernetes.io/zone
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An existing ServiceAccount, whose role applies if settings.store.credentials is "instance".
serviceAccountName: ""

# The pause of a rollout after each pod, in which cached DNS records of its old address expire.
minReadySeconds: 30
podDisruptionBudget:
  enabled: true

# OpenShift assigns ids itself, so there the ids below are left out if they are 1000: true, false, or auto to detect it.
openshift: auto
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  # Makes the volume writable and the keys readable.
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]

# Needs the Prometheus Operator.
podMonitor:
  enabled: false
  interval: 15s
  labels: {}

clusterDomain: cluster.local
# Replaces the name of the StatefulSet and the Services, which comes from that of the release.
fullnameOverride: ""
# Replaces "chronik" in that name and in the labels, for several clusters in one release. It never changes afterwards.
nameOverride: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Further objects of the release, as maps or as text. They are templates.
extraObjects: []
