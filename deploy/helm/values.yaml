# For a parent chart's `condition`. It has no default, which would override the parent's `tags`.
# enabled: true

image:
  # Required: the repository to which you have pushed the image.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Change this with `helm upgrade`, which moves the data. `kubectl scale` does not.
replicas: 3
# One for every four CPUs of a pod uses them all. Each further broker adds 100 to the ports, and 1000 to the node ID.
# A change restarts the pods, and moves the data.
brokersPerPod: 1
# How many of the first pods are also controllers: 1, 3 or 5. It cannot change after the first install.
# 0 keeps the installed number, and at the first install means 3, or 1 with fewer than three replicas.
controllers: 0
# Defaults to a hash of the namespace and the name. Set it to reuse another cluster's volumes.
clusterId: ""
clusterDomain: cluster.local
# Replaces "millrace" in names and labels, so that one release can have several clusters. Set it at the first install.
nameOverride: ""
fullnameOverride: ""
# The numbers of pods that, from their next start, only wait so that you can work on their volumes.
maintenance: []

# Broker properties, such as `log.retention.hours: 24`. With three or more controllers the chart defaults to
# default.replication.factor 3 and min.insync.replicas 2.
properties: {}

persistence:
  # To raise it, see "Growing the volumes" in docs/operate/kubernetes.md.
  size: 20Gi
  # Empty: the cluster's default class. It cannot change after the first install.
  storageClass: ""

rollingUpdate:
  # A pod is ready only while any one node can stop safely. False: while it serves clients.
  strictReadiness: true
  # Only the pods that you delete are updated. `helm upgrade` pauses by itself while a pod is broken; Argo CD cannot.
  paused: false
  # The pause after each pod. It must exceed the DNS TTL, because a new pod has a new address.
  minReadySeconds: 35
  # The time for handing over leaderships and for the last fsync. Handing over takes up to 30 s, or up to 60 s
  # with several brokers in a pod.
  terminationGracePeriodSeconds: 120

podDisruptionBudget:
  enabled: true

racks:
  # Sets broker.rack from a label of the pod's Kubernetes node. Creates a ClusterRole that can read nodes.
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

tls:
  # A secret with tls.crt, tls.key and ca.crt. It turns TLS on for all Kafka listeners.
  secretName: ""

sasl:
  # A secret whose keys are user names and whose values are passwords. It turns SASL on for all Kafka listeners.
  # The nodes authenticate as the user `admin`, which must be in it.
  secretName: ""
  # Users other than `admin` need ACLs.
  acls: false

external:
  # None, NodePort or LoadBalancer: a service for each pod, for clients outside Kubernetes.
  type: None
  # NodePort: pod N gets this port plus N, and each further broker of it 100 more.
  firstNodePort: 31090
  # NodePort: the advertised host. Defaults to the address of the pod's Kubernetes node.
  host: ""
  # LoadBalancer: pod NAME is advertised as NAME.DOMAIN:9094, and its service is annotated for external-dns.
  domain: ""
  annotations: {}
  # A secret with tls.crt and tls.key for outside clients only. It turns TLS on for them, also without tls.secretName.
  tlsSecretName: ""
  # Allows external access without SASL.
  allowAnonymous: false
  # Allows external access with SASL but without TLS, where passwords travel in the clear.
  allowPlaintext: false

metrics:
  # Adds prometheus.io/* annotations to the pods.
  annotations: true
  # A secret with the key `token`. With tls or sasl, only a scraper that sends it gets the series of topics and groups.
  tokenSecretName: ""
  # Needs the Prometheus Operator.
  podMonitor:
    enabled: false
    labels: {}

tieredStorage:
  # s3://BUCKET/PREFIX, or a folder that all pods share through extraVolumes.
  url: ""
  # A secret with variables such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  secretName: ""

registry:
  # Every pod serves the schema registry on port 8081, with the tls and sasl values of the clients.
  enabled: false

zookeeper:
  # The controllers serve ZooKeeper's protocol on port 2181, without TLS. With sasl, its users log in with DIGEST-MD5.
  enabled: false
  # Admits clients without a login, although the cluster has tls or sasl.
  allowAnonymous: false

serviceAccount:
  annotations: {}

# The brokers size themselves for the memory limit, or else for the memory request. Without either, a pod requests
# 512Mi for each of its brokers.
resources:
  requests:
    cpu: 100m
# On OpenShift, set runAsUser and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
# Defaults to preferring a different Kubernetes node for each pod.
affinity: {}
priorityClassName: ""
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
