// The benchmarks by name, in the order of docs/performance.md.

/** What a call through the sidecar costs, beside other proxies. */
const HTTP = ['proxy', 'tls', 'streams', 'large-prompts', 'start'];

/** Those of `make bench`. */
export const SIDECAR = [
  ...HTTP,
  'decision',
  'holds',
  'when',
  'shares',
  'estimate',
  'protocol',
  'recording',
  'mcp',
  'tracing',
  'grpc',
  'model-tools',
  'page',
  'page-agents',
];
const CONTROL = ['asks', 'shared-calls', 'policy-change', 'stop', 'sidecars', 'tasks', 'history'];
const CLUSTER = ['cluster', 'crowd'];

export const ALL = [...SIDECAR, ...CONTROL, ...CLUSTER, 'runaways'];

/** By the word that asks for them; one alone by its name. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(ALL.map((name) => [name, [name]])),
  http: HTTP,
  control: CONTROL,
  cluster: CLUSTER,
};
