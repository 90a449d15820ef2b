# Values for production, which survive the loss of any one node. Pass them with -f when you install; etcd cannot grow later.
replicas: 3

etcd:
  replicas: 3

# Never put two pods of a component on one node while another node has none.
topologySpreadConstraints:
- {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, matchLabelKeys: [pod-template-hash]}
- {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}

# No agent starts without its sidecar.
webhook:
  failurePolicy: Fail

# Name the groups whose members use kubectl flyball without a forwarded port. The default, system:authenticated, is
# every Google account on GKE.
adminRequests:
  groups: []
