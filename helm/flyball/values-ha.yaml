# Production values that tolerate the loss of any one node. Pass them with -f at install time; etcd cannot be scaled up
# later.
replicas: 3

etcd:
  replicas: 3

# Never put two pods of a component on one node while another node has none.
topologySpreadConstraints:
- {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, matchLabelKeys: [pod-template-hash]}
- {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}

# List the groups whose members use kubectl flyball without port forwarding. The default is system:authenticated.
adminRequests:
  groups: []
