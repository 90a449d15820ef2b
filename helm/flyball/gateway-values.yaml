# Set it to false to remove the gateway: with --reuse-values, Helm keeps an entry that is set to null.
enabled: true
# Name of a Secret with the gateway's tls.crt and tls.key, in its namespace. Changes are picked up without a restart.
tlsSecret: ''
# Serve plain HTTP instead of TLS, for use behind a mesh that encrypts the traffic.
plainHttp: false
# Type of the gateway's Service. [ClusterIP|NodePort|LoadBalancer]
serviceType: ClusterIP
# Annotations for that Service, such as those of your ingress controller or load balancer. [strings]
serviceAnnotations: {}
# The appProtocol of the Service's port; by default https, or http with plainHttp. GKE requires HTTPS.
appProtocol: ''
# Extra labels for the gateway's pods. The policies that select these pods apply to all of its callers. [strings]
labels: {}
# The keys of providers and tool servers that the gateway adds to calls, such as {openai: llm-keys/OPENAI_API_KEY}. [entries]
providerKeys: {}
# Tool servers and provider addresses, such as {mail: 'http://mail.tools.svc:9000'}, as in the pod annotation
# flyball.dev/upstreams. [strings]
upstreams: {}
# Name of a ConfigMap with additional CA certificates to trust for upstreams.
upstreamCa: ''
# Public keys of your identity provider, as a JSON Web Key Set or in PEM. The gateway then accepts its users' tokens as
# API keys: see docs/guides/gateway-sign-in.md. sidecar.userKeys does not apply to gateways.
userKeys: ''
# Also accept the tokens of the namespace's service accounts as API keys, if they have the audience flyball-gateway.
serviceAccountTokens: false
# Create a NetworkPolicy that lets pods with the label flyball.dev/gateway-caller=true reach only DNS and the gateway. A
# namespace with the label flyball.dev/enforce then accepts these pods without a sidecar.
confineCallers: false
# Number of replicas, or their minimum with maxReplicas. [1..64]
replicas: 2
# If set, a HorizontalPodAutoscaler adds replicas up to this number, by CPU usage. [0..64]
maxReplicas: 0
# Seconds that a terminating replica waits for its open and held calls. [70..3600]
graceSeconds: 600
# Resource requests and limits of each replica. [resources]
resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 1Gi}
# Extra environment variables, such as FLYBALL_USER_AUDIENCE for an identity provider: see
# docs/reference/command-line.md#settings. [env]
extraEnv: []
