# Number of control plane replicas. If one stops, the others take over. [1..15]
replicas: 2

image:
  # Image of the control plane and of injected sidecars, without a tag. No registry can have the host flyball.invalid, so
  # an image of that name must be loaded onto the nodes: see docs/kubernetes/install.md#build-the-images.
  repository: flyball.invalid/flyball
  # Image tag; by default the chart's appVersion.
  tag: ''
  # Image digest, such as sha256:4f53...; overrides the tag.
  digest: ''
  # Image pull policy. [IfNotPresent|Always|Never]
  pullPolicy: IfNotPresent

# Image pull secrets for the control plane, etcd and gateways, each in its own namespace, such as [{name: registry}].
# Agent pods need their own.
# [references]
imagePullSecrets: []

# Resource requests and limits of each control plane replica. [resources]
resources:
  requests: {cpu: 100m, memory: 288Mi}
  limits: {memory: 2Gi}

# Node selector for the control plane, etcd and gateway pods. [strings]
nodeSelector: {}

# Tolerations for the control plane, etcd and gateway pods. [tolerations]
tolerations: []

# Affinity for the control plane, etcd and gateway pods. [affinity]
affinity: {}

# How replicas and etcd members are spread. A constraint without a labelSelector selects the pods of its own component.
# [spread]
topologySpreadConstraints:
- {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway}

# Annotations for the control plane, etcd and gateway pods. [strings]
podAnnotations: {}

# Extra labels for the control plane, etcd and gateway pods. [strings]
podLabels: {}

# PriorityClass for the control plane, etcd and gateway pods, such as system-cluster-critical.
priorityClassName: ''

# Run the control plane's replicas on the host network, for an API server that cannot reach pod addresses: see
# docs/kubernetes/platforms.md#host-network.
hostNetwork: false

# How much of a budget each sidecar may spend without asking the control plane: see
# docs/explanation/guarantees.md#shares-of-budgets. by-use: up to what the sidecar spent in the last hour, or the cost of
# five calls if that is more. by-pace: like by-use, but a sidecar that is less than an hour old gets what it would spend
# in a full hour at its pace so far. large: a quarter of the remaining budget, divided among the sidecars.
# [by-use|by-pace|large]
budgetShares: by-use

# The hub, which owns budgets with scope AllClusters: see docs/guides/teams-and-clusters.md#one-budget-over-several-clusters.
hub:
  # URL of the hub, such as https://hub.example.com:15590. [address]
  url: ''
  # Name of a Secret with the hub's ca.crt and this cluster's tls.crt and tls.key (the hub's, if `clusters` is set).
  # Changes are picked up without a restart.
  tlsSecret: ''
  # Makes this release the hub of these clusters, such as [eu, us], instead of a cluster's control plane. A hub has one
  # replica, and ignores the values for sidecars, webhooks, CRDs, approvals, notices and the web UI. [texts]
  clusters: []
  # With clusters: the hub's policies in YAML. Set it with `--set-file hub.policies=company.yaml`.
  policies: ''
  # With clusters: type of the hub's Service, on port 15590. [ClusterIP|NodePort|LoadBalancer]
  serviceType: ClusterIP
  # With clusters: annotations for that Service, such as those for an internal load balancer. [strings]
  serviceAnnotations: {}

# Extra environment variables for the control plane: see docs/reference/command-line.md#control-plane-settings. [env]
extraEnv: []

serviceAccount:
  # Create the service account. If false, the account must already exist; the chart still binds its roles to it.
  create: true
  # Name of the control plane's service account; by default the release name.
  name: ''
  # Annotations for the service account. [strings]
  annotations: {}

# Settings for injected sidecars. Changes to resources and the user id apply only to new pods. Changes to `prices` and
# the values below it also apply to running sidecars.
sidecar:
  # CPU request. [quantity]
  cpu: 50m
  # CPU limit. By default a sidecar gets one only if every container of the pod has one: see docs/kubernetes/sidecars.md#cpu-and-memory-of-sidecars. [limit]
  cpuLimit: ''
  # Memory request. [quantity]
  memory: 128Mi
  # Memory limit. A sidecar that exceeds it is killed and restarted. [quantity]
  memoryLimit: 512Mi
  # User id of the sidecar. Agent containers should not use it. On OpenShift the id comes from the namespace's range.
  # [1..2147483647]
  uid: 15580
  # Capture mode for pods without the annotation flyball.dev/capture: see docs/guides/agents-and-providers.md#capture-in-a-pod. auto captures
  # known agents. In a file, write 'off' in quotes. [auto|off|hooks|all]
  capture: auto
  # How agents are named. stable: all runs of a workflow, runner, sandbox or generated Job count as one agent. per-run:
  # each run is a separate agent with its own budgets. See docs/reference/pods.md#agent-names. [stable|per-run]
  agentNames: stable
  # Whether to govern containers that a later webhook, such as Dapr's, adds to a pod. [govern|skip]
  lateContainers: govern
  # How a pod's containers wait for its sidecar. A hook can be faster, but can delay pods under NetworkPolicies, so auto means
  # probe if networkPolicy.enabled or a fence is set, and hook otherwise. See docs/reference/pods.md#startup. [auto|hook|probe]
  startupWait: auto
  # A price table in JSON. Set it with `--set-file sidecar.prices=prices.json`: see docs/reference/files.md#price-table.
  prices: ''
  # URL from which one operator fetches list prices for all sidecars, once a day: see
  # docs/guides/prices.md#update-prices. By default nothing is fetched.
  pricesUrl: ''
  # How dollar limits treat a model without a price. newest: charge the price of the newest model in its family. family:
  # charge the price of the most expensive model in its family. deny: deny the call. [newest|family|deny]
  unpricedModels: newest
  # What happens to the calls of an agent that no policy selects: see docs/kubernetes/install.md#agents-without-a-policy.
  # [allow|deny]
  withoutPolicy: allow
  # Public keys for verifying user tokens, as a JSON Web Key Set or in PEM: see docs/start/concepts.md#verified-users.
  # A gateway has its own userKeys.
  userKeys: ''
  # HTTPS URL of the identity provider's key set, which each sidecar fetches, as an alternative to userKeys. Requires
  # userAudience.
  userKeysUrl: ''
  # What happens to calls without a token if there are user keys. share: they all count as the user `unknown`. deny: they
  # get 401. [share|deny]
  withoutToken: share
  # Issuer (iss) that user tokens must have; by default any.
  userIssuer: ''
  # Audience (aud, or else client_id) that user tokens must have. Without it, tokens that name an audience are rejected.
  userAudience: ''
  # Claims that user tokens must have, as comma-separated CLAIM=GLOB pairs, such as hd=example.com.
  userRequiredClaims: ''
  # Claim that identifies the user; by default sub.
  userClaim: ''
  # Header that carries the token; by default flyball-user-token.
  userTokenHeader: ''

# Gateways for agents that cannot have a sidecar, keyed by an existing namespace, such as {agents: {tlsSecret: gateway-tls}}.
# Each is the Service flyball-gateway there. gateway-values.yaml has the defaults. [gateways]
gateways: {}

# Fences, keyed by an existing namespace, such as {agents: {enabled: true}}. Pods there can reach other hosts only through their
# sidecars: see docs/kubernetes/fence.md. fence-values.yaml has the defaults. [fences]
fences: {}

# Export sidecar traces and metrics, and operator metrics, to an OpenTelemetry collector: see
# docs/guides/opentelemetry.md.
otlp:
  # The collector's URL for OTLP over HTTP, such as http://collector.monitoring:4318. Running pods keep their old value.
  endpoint: ''
  # Signals to export. [all|traces|metrics]
  signals: all
  # Fraction of the calls without a traceparent that are traced. For other calls, the caller's sampling decision
  # applies. [ratio]
  traceRatio: 1

webhook:
  # What happens to a new pod that asks for a sidecar while no replica is available. Fail: it is not created, and its
  # controller retries. Ignore: it starts without a sidecar. Other pods start in both cases. [Fail|Ignore]
  failurePolicy: Fail
  # Keep injecting sidecars while etcd is unavailable. If false, replicas without etcd are not ready, and failurePolicy
  # applies.
  injectWithoutEtcd: true
  # Seconds that the API server waits for the webhook. [1..30]
  timeoutSeconds: 5
  # Port on which the API server calls the webhook. Use 10250 if the API server can reach only 443 and 10250, as in
  # some private clusters. [1..65535]
  port: 15594
  # PEM certificate of the CA that signed the API server's client certificate. If it is set, the webhooks reject all other
  # clients: see docs/kubernetes/security.md#authenticate-the-api-server.
  clientCa: ''

# The web UI, on port 15598 of the Service: see docs/kubernetes/access.md#web-ui-access.
page:
  # URL at which your Ingress or proxy serves the web UI, such as https://flyball.example.com. Used as the base URL of
  # links. If set, the NetworkPolicy opens the port. [address]
  url: ''

# kubectl flyball commands that are sent without port forwarding: see
# docs/kubernetes/access.md#who-may-use-kubectl-flyball.
adminRequests:
  # Groups that may send admin requests. Each user still needs permissions on policies. On GKE,
  # system:authenticated is left out, because it includes every Google account. [texts]
  groups: ['system:authenticated']

# The webhook for approval requests: see docs/reference/api.md#approval-webhook.
approvals:
  # Name of a Secret whose entry `keys` signs requests and verdicts. If it is set, the Service accepts signed verdicts on
  # port 15596.
  keySecret: ''
  # URL to which each approval request and each verdict is sent. NAMESPACE=URL gets only the events of that namespace;
  # separate entries with commas. Requires keySecret.
  url: ''

# Notices about approval requests, budgets, runaways and stops: see
# docs/kubernetes/alerts.md#notices-in-slack-and-alertmanager.
notices:
  # Name of a Secret with the entries `slack` and `alertmanager` (comma-separated URLs) and `keys` (signing keys). Each
  # entry is optional. In `slack`, NAMESPACE=URL gets only the notices of that namespace.
  secret: ''
  # Source shown in notices, such as the cluster name.
  source: ''
  # URL of docs/help/runbook.md, or of your own version of it. Notices and alerts link to its sections.
  runbookUrl: ''
  # Ports of the receivers, which the NetworkPolicy allows. [ports]
  ports: [443, 9093]

crds:
  # Install the CRDs. If false, apply the files in crds/ yourself.
  enabled: true
  # Keep the CRDs, and therefore all policies, when the chart is uninstalled.
  keep: true

etcd:
  # Endpoints of your own etcd, which replaces the chart's etcd, such as [https://etcd.example:2379]. [texts]
  endpoints: []
  # Prefix of all keys, such as /flyball-staging/; by default /flyball/. Clusters that share an etcd must use different
  # prefixes. A new prefix starts empty. [prefix]
  prefix: ''
  # With endpoints: name of a Secret with ca.crt, tls.crt and tls.key. Changes are picked up without a restart.
  tlsSecret: ''
  # With endpoints: name of a Secret with username and password, instead of a client certificate. Only ca.crt of
  # tlsSecret is then used.
  userSecret: ''
  # Number of etcd members; 3 survive the loss of a node. Cannot be changed later. [1|3]
  replicas: 1
  image:
    # Any image with etcd 3.6 in its PATH.
    repository: gcr.io/etcd-development/etcd
    # Image tag. For etcd's official repositories, the chart adds the "v" with which their tags begin.
    tag: 3.6.18
    # Image digest; overrides the tag.
    digest: ''
    # Image pull policy. [IfNotPresent|Always|Never]
    pullPolicy: IfNotPresent
  # Storage quota of each member, such as 4Gi; by default 2Gi. Defragmentation needs a volume of twice this size. [bytes]
  quota: ''
  persistence:
    # Give each member a persistent volume. If false, budget usage and the audit record are lost with the pod,
    # so upgrades do not restart etcd. Cannot be changed later.
    enabled: true
    # Size of each member's volume. An existing volume keeps its size. [quantity]
    size: 8Gi
    # StorageClass of the volumes; by default the cluster's default class.
    storageClassName: ''
  # Resource requests and limits of each member. [resources]
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}

# Scheduled backups of etcd: see docs/kubernetes/backup.md#schedule-backups.
backup:
  # Schedule of the CronJob, such as @hourly or '0 3 * * *'. Backups are disabled by default.
  schedule: ''
  # Name of an existing PersistentVolumeClaim for the backups.
  claim: ''
  # Number of backups to keep. [1..10000]
  keep: 48

networkPolicy:
  # Create NetworkPolicies that allow only the traffic that the control plane, etcd and gateways need.
  enabled: false
  # Ports of the API server: both its Service port and the target port. [ports]
  apiServerPorts: [443, 6443]
  # Networks of name servers that are not pods of the cluster's DNS, for every NetworkPolicy of the chart. The default covers
  # NodeLocal DNSCache and its relatives. See docs/kubernetes/fence.md#dns. [texts]
  dnsNetworks: [169.254.0.0/16]

# Objects for the Prometheus operator and Grafana, if you run them.
monitoring:
  # Create PodMonitors for the control plane, etcd, and every sidecar and gateway.
  podMonitors: false
  # Create a PrometheusRule with alerts.
  alerts: false
  # Create a ConfigMap with a Grafana dashboard, labelled grafana_dashboard.
  dashboard: false
  # Extra labels for these objects, so that your Prometheus and Grafana select them, such as {release: prometheus}.
  # [strings]
  labels: {}
