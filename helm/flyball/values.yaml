# Replicas of the control plane. Each takes over from one that stops. [1..15]
replicas: 2

image:
  # Image of the control plane and of injected sidecars: the name without a tag.
  repository: flyball.dev/flyball
  # Its tag; by default the chart's appVersion.
  tag: ''
  # Its digest, such as sha256:4f53...; wins over the tag.
  digest: ''
  # When it is pulled. [IfNotPresent|Always|Never]
  pullPolicy: IfNotPresent

# Secrets to pull the images of control plane and etcd with, such as [{name: registry}]. Pods of agents need their own. [references]
imagePullSecrets: []

# What a replica of the control plane asks for and may use. [resources]
resources:
  requests: {cpu: 100m, memory: 288Mi}
  limits: {memory: 2Gi}

# Labels of nodes on which control plane and etcd may run; likewise the five below are for both. [strings]
nodeSelector: {}

# Taints of nodes that they tolerate. [tolerations]
tolerations: []

# Where they run, in the words of Kubernetes. [affinity]
affinity: {}

# How replicas are spread, and members of etcd. A constraint without a labelSelector gets that of its own component. [spread]
topologySpreadConstraints:
- {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway}

# Annotations of their pods. [strings]
podAnnotations: {}

# Labels of their pods, beside our own. [strings]
podLabels: {}

# PriorityClass of their pods, such as system-cluster-critical.
priorityClassName: ''

# More environment variables for the control plane: see docs/settings.md. [env]
extraEnv: []

serviceAccount:
  # Without it, the account below must be there; it gets the rights all the same.
  create: true
  # Name of the account of the control plane; by default that of the release.
  name: ''
  # Annotations of the account. [strings]
  annotations: {}

# What every injected sidecar gets. Pods that run already keep what they have.
sidecar:
  # CPU that it asks for. [quantity]
  cpu: 50m
  # CPU that it may use; by default there is a limit only where every container of the pod has one: see docs/resources.md. [limit]
  cpuLimit: ''
  # Memory that it asks for. [quantity]
  memory: 128Mi
  # Memory at which it is ended and started anew. [quantity]
  memoryLimit: 512Mi
  # Its user id. No container of an agent should have it. [1..2147483647]
  uid: 15580
  # A price table in JSON, as `--set-file sidecar.prices=prices.json` gives it: see docs/prices.md. Sidecars that run get it too, as the values below.
  prices: ''
  # What limits in dollars make of a model without a price: it costs as much as the dearest of its family, or is denied. [family|deny]
  unpricedModels: family
  # Public keys that user tokens are verified with, as a JSON Web Key Set or in PEM: see docs/identity.md.
  userKeys: ''
  # Issuer (iss) that user tokens must have; by default any.
  userIssuer: ''
  # Audience (aud) that user tokens must have; by default any.
  userAudience: ''
  # Claim that names the user; by default sub.
  userClaim: ''
  # Header that carries the token; by default flyball-user-token.
  userTokenHeader: ''

# Traces and metrics of sidecars, and the metrics of operators, to an OpenTelemetry collector: see docs/opentelemetry.md.
otlp:
  # Its address for OTLP over HTTP, such as http://collector.monitoring:4318. Pods that run already keep what they have.
  endpoint: ''
  # What is exported. [all|traces|metrics]
  signals: all
  # The share of calls without a traceparent that are traced; others follow their caller. [ratio]
  traceRatio: 1

webhook:
  # Ignore: pods start without a sidecar while no replica answers. Fail: they do not start. [Ignore|Fail]
  failurePolicy: Ignore
  # How long the API server waits for an answer. [1..30]
  timeoutSeconds: 5
  # Port of the replicas that the API server calls. Where it reaches only 443 and 10250, as in some private clusters, take 10250. [1..65535]
  port: 15594

# The page, on port 15598 of the Service: see docs/page-access.md.
page:
  # Where your Ingress or proxy offers it, such as https://flyball.example.com. Links begin with it, and the network policy opens the port. [address]
  url: ''

# The webhook for approval requests: see docs/approvals.md.
approvals:
  # A Secret whose entry `keys` signs requests and answers. With it the Service takes signed answers on port 15596.
  keySecret: ''
  # For keySecret: where each new request is sent.
  url: ''

# Notices of budgets, runaways and stops: see docs/notices.md.
notices:
  # A Secret with the entries `slack` and `alertmanager`, each URLs with commas, and `keys` to sign with. Any may be missing.
  secret: ''
  # Where notices say that they come from, such as the name of the cluster.
  source: ''
  # Where people read docs/notices.md, or your own version of it. Notices and alerts link to its sections.
  runbookUrl: ''
  # For networkPolicy: the ports of these receivers. [ports]
  ports: [443, 9093]

crds:
  # Without them, somebody else must apply those of the folder crds/.
  enabled: true
  # Uninstalling leaves the CRDs, and with them every policy.
  keep: true

etcd:
  # An etcd of your own in place of the one below, such as [https://etcd.example:2379]. [texts]
  endpoints: []
  # For endpoints: a Secret with ca.crt, tls.crt and tls.key, read anew while running.
  tlsSecret: ''
  # For endpoints: a Secret with username and password in place of a certificate; of tlsSecret only ca.crt is then used.
  userSecret: ''
  # Members: 3 survive the loss of a node. It cannot be changed later. [1|3]
  replicas: 1
  image:
    # Any image with etcd 3.6 in its PATH.
    repository: flyball.dev/etcd
    # Its tag.
    tag: 3.6.18
    # Its digest; wins over the tag.
    digest: ''
    # When it is pulled. [IfNotPresent|Always|Never]
    pullPolicy: IfNotPresent
  persistence:
    # Without it etcd forgets budgets and audit record with its pod, so upgrades do not restart it. It cannot be changed later.
    enabled: true
    # Of the volume of each member. One that is there already keeps its size. [quantity]
    size: 8Gi
    # StorageClass of the volumes; by default that of the cluster.
    storageClassName: ''
  # What a member asks for and may use. [resources]
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}

networkPolicy:
  # Allows control plane and etcd what they need, and nothing else.
  enabled: false
  # Ports of the API server, behind its Service too. [ports]
  apiServerPorts: [443, 6443]

# For the Prometheus operator and Grafana, where they are.
monitoring:
  # PodMonitors for control plane, etcd and every sidecar.
  podMonitors: false
  # A PrometheusRule with alerts.
  alerts: false
  # A ConfigMap with a Grafana dashboard, labelled grafana_dashboard.
  dashboard: false
  # More labels for all of these, by which yours are chosen, such as {release: prometheus}. [strings]
  labels: {}
