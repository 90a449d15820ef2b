// Translates the variables that configure the testbed into https://kind.sigs.k8s.io/docs/user/configuration/

/** The version that the cluster tests run on. kind's own default changes with each of its releases. */
const DEFAULT_VERSION = 'v1.34.3';

/** Returns the configuration of a single node for `KUBE` and `KUBE_APISERVER_ARGS`. Throws if kind cannot apply them. */
export function toKindConfig({ KUBE, KUBE_APISERVER_ARGS = '' }: NodeJS.ProcessEnv): string {
  const version = /^v?(\d+\.\d+\.\d+.*)/.exec(KUBE || DEFAULT_VERSION)?.[1];
  if (version === undefined)
    throw new Error(`with kind, KUBE must be a full version such as ${DEFAULT_VERSION}, not "${KUBE}"`);
  const args: readonly string[] = KUBE_APISERVER_ARGS.match(/\S+/g) ?? [];
  const unsupported = args.find((arg) => !/^--(?:feature-gates|runtime-config)=/.test(arg));
  if (unsupported !== undefined)
    throw new Error(`"${unsupported}" in KUBE_APISERVER_ARGS needs the testbed: unset FLYBALL_KIND`);
  const gates = parsePairs(args, '--feature-gates=').map(([gate, value]) => [gate, value === 'true']);
  return JSON.stringify({
    apiVersion: 'kind.x-k8s.io/v1alpha4',
    kind: 'Cluster',
    featureGates: Object.fromEntries(gates),
    runtimeConfig: Object.fromEntries(parsePairs(args, '--runtime-config=')),
    nodes: [{ role: 'control-plane', image: `kindest/node:v${version}` }],
  });
}

/** Parses the `KEY=VALUE,...` lists of the arguments that start with `prefix`. A missing value means true. */
function parsePairs(args: readonly string[], prefix: string): (readonly [key: string, value: string])[] {
  return args
    .filter((arg) => arg.startsWith(prefix))
    .flatMap((arg) => arg.slice(prefix.length).split(','))
    .map((pair) => pair.split('='))
    .map(([key = '', value = 'true']) => [key, value]);
}
