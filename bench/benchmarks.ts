// The benchmarks by name, in the order of bench/results.md.

/** The cost of a call through the sidecar, compared with other proxies. */
const HTTP = ['proxy', 'streams', 'start'];

/** Each feature through each interface. */
const FEATURES = ['interfaces', 'gateway-blocks', 'fence', 'commands'];

/** The benchmarks that `make bench` runs. */
export const SIDECAR = ['turn', 'turn-history', ...HTTP, ...FEATURES, 'run-start', 'when'];
const CONTROL = ['shared-calls', 'policy-change', 'stop', 'sidecars', 'churn'];
const CLUSTER = ['cluster', 'pod-start', 'crowd'];

export const ALL = [...SIDECAR, ...CONTROL, ...CLUSTER, 'runaways'];

/** The benchmarks by group name. Each benchmark is also a group with its own name. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(ALL.map((name) => [name, [name]])),
  http: HTTP,
  features: FEATURES,
  control: CONTROL,
  cluster: CLUSTER,
};
