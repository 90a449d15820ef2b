// The benchmarks by name, in the order of docs/performance.md.

/** Those of `make bench`. */
export const SIDECAR = [
  'decision',
  'holds',
  'when',
  'shares',
  'estimate',
  'protocol',
  'recording',
  'proxy',
  'mcp',
  'tracing',
  'grpc',
  'streams',
  'model-tools',
  'large-prompts',
  'page',
  'page-agents',
];
const CONTROL = ['asks', 'shared-calls', 'policy-change', 'stop', 'sidecars', 'tasks'];
const CLUSTER = ['cluster', 'crowd'];

export const ALL = [...SIDECAR, ...CONTROL, ...CLUSTER, 'runaways'];

/** By the word that asks for them; one alone by its name. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(ALL.map((name) => [name, [name]])),
  control: CONTROL,
  cluster: CLUSTER,
};
