// The namespace `fenced`, under Pod Security `restricted`, with the agent of manifests/fenced.yaml.

import type { Installation } from '../installation.ts';
import { scriptOf } from '../manual.ts';

const CHART = new URL('../../helm/flyball', import.meta.url).pathname;

export type FencedNamespace = Awaited<ReturnType<typeof addFence>>;

/** Follows the guide with these values for the fence. Resolves once the relay is ready. */
export async function addFence(flyball: Installation, values: object, ...labels: readonly string[]) {
  const kubectl = (...words: readonly string[]) => flyball.kubectl('-n', 'fenced', ...words);
  await kubectl('create', 'namespace', 'fenced');
  await kubectl('label', 'namespace', 'fenced', 'pod-security.kubernetes.io/enforce=restricted', ...labels);
  const fence = { ...values, resources: { requests: { cpu: '10m' } } };
  const script = scriptOf('docs/kubernetes/fence.md#fence-a-namespace', {
    agents: 'fenced',
    'helm/flyball': `'${CHART}' '--set-json=fences.fenced=${JSON.stringify(fence)}'`,
    'kubectl rollout restart deployment/code-review': ': ',
  });
  await flyball.cluster.run('sh', ['-ec', script]);
  const exec = (...command: readonly string[]) =>
    kubectl('exec', 'deployment/coder', '-c', 'agent', '--', ...command);
  return {
    kubectl,
    /** Runs a command in the agent's container. */
    exec,
    /** Runs the body of an async function in the agent's container, and resolves to its result. */
    run: async <Result>(body: string): Promise<Result> => {
      const script = `(async () => { ${body} })().then((result) => { console.log(JSON.stringify(result)); process.exit(); })`;
      return JSON.parse(await exec('node', '-e', script));
    },
    /** Starts the agent, and resolves once its policy is enforced. */
    startAgent: async (change?: (manifest: string) => string): Promise<void> => {
      await flyball.apply('fenced.yaml', change);
      await kubectl('rollout', 'status', 'deployment/coder', '--timeout=2m');
      await kubectl('wait', 'frlp/coder', '--for=condition=Enforced', '--timeout=1m');
    },
    /** The policy's condition `Enforced`, as `STATUS REASON MESSAGE`. */
    enforced: () =>
      kubectl(
        ...['get', 'frlp/coder', '-o'],
        'jsonpath={range .status.conditions[?(@.type=="Enforced")]}{.status} {.reason} {.message}{end}',
      ),
  };
}
