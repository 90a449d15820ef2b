# Set it to false to remove the fence: with --reuse-values, Helm keeps an entry that is set to null.
enabled: true
# Internal hosts, IP addresses and networks that sidecars may reach through the relay, such as [vllm.models.svc,
# 10.20.0.0/16]. They are written as in NO_PROXY, so a name includes its subdomains. Public host names need no entry. [hosts]
hosts: []
# Egress rules of a NetworkPolicy for what agents may reach directly, such as a database. Flyball does not see this traffic.
# Each rule must name its destinations and ports. [egress]
egress: []
# Number of relay replicas. [1..64]
replicas: 2
# Seconds that a terminating relay waits for its open tunnels. [70..3600]
graceSeconds: 600
# Resource requests and limits of each relay replica. [resources]
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 1Gi}
# Extra environment variables for the relay, such as HTTPS_PROXY and NO_PROXY if it needs a proxy to reach the internet. [env]
extraEnv: []
