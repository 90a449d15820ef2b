// A gateway in the namespace `functions`, which enforces sidecars, with the pods of manifests/gateway-callers.yaml.

import { vi } from 'vitest';
import { signToken } from '../../cli/gateway/sign-token.ts';
import type { Installation } from '../installation.ts';
import { scriptOf } from '../manual.ts';

/** The provider's key, and so the account of its meter. */
export const PROVIDER_KEY = 'key-of-functions';

const CHART = new URL('../../helm/flyball', import.meta.url).pathname;

const VALUES = {
  upstreams: { openai: 'http://provider.models.svc/v1', bank: 'http://provider.models.svc/tools' },
  serviceAccountTokens: true,
  confineCallers: true,
  extraEnv: [{ name: 'FLYBALL_GATEWAY_FORWARD_HEADERS', value: 'x-provider-*' }],
  resources: { requests: { cpu: '10m' } },
};

const PREPARE = `
  cd "$(mktemp -d)" && trap 'rm -r "$PWD"' EXIT
  kubectl create namespace functions
  kubectl label namespace functions flyball.dev/inject=enabled flyball.dev/enforce=true
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=gateway \
    -addext subjectAltName=DNS:flyball-gateway.functions.svc -keyout tls.key -out tls.crt
  printf ${PROVIDER_KEY} > openai.key
`;

/** The guide's commands. The token is issued later, once there is a policy for it to print. */
const [INSTALL = '', ISSUE = ''] = scriptOf('docs/guides/gateway-kubernetes.md#add-the-gateway', {
  agents: 'functions',
  'helm/flyball': `'${CHART}' '--set-json=gateways=${JSON.stringify({ functions: VALUES })}'`,
  '> invoices.token': '2>&1',
}).split(/^(?=kubectl flyball token)/m);

/** Defines `chat` for the scripts that run in pods. It never retries. */
const CHAT = `
  const chat = async (key, model = 'gpt-5-mini', more = {}) => {
    const headers = { authorization: 'Bearer ' + key, 'content-type': 'application/json', ...more };
    const body = JSON.stringify({ model, messages: [{ role: 'user', content: crypto.randomUUID() }] });
    const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', headers, body });
    await response.text();
    return { status: response.status, decision: response.headers.get('flyball-decision') };
  };`;

export type InstalledGateway = Awaited<ReturnType<typeof addGateway>>;

/** Adds the gateway to an installation, and issues a token. Resolves once every replica accepts it. */
export async function addGateway(flyball: Installation) {
  const kubectl = (...words: readonly string[]) => flyball.kubectl(...words, '-n', 'functions');
  await flyball.cluster.run('sh', ['-ec', PREPARE + INSTALL]);
  await flyball.apply('gateway-callers.yaml');
  await kubectl('wait', 'pod', '--all', '--for=condition=Ready', '--timeout=3m');
  await kubectl('wait', 'frlp/shared', '--for=condition=Enforced', '--timeout=2m');
  const issued = await flyball.cluster.run('sh', ['-c', ISSUE]);
  const logs = () => kubectl('logs', '--selector=app.kubernetes.io/component=gateway', '--tail=-1');
  const hasKeyEverywhere = async () => (await logs()).match(/reloaded \S+keys\.pem/g)?.length === 2;
  await vi.waitUntil(hasKeyEverywhere, { timeout: 45_000, interval: 500 });
  const key = atob(
    await kubectl('get', 'secret/flyball-gateway-tokens', '-o=jsonpath={.data.signing\\.key}'),
  );
  return {
    kubectl,
    /** What `kubectl flyball token` printed. */
    issued,
    token: /^ey\S+$/m.exec(issued)?.[0] ?? '',
    /** The tokens of so many users that every replica serves some of them. */
    tokens: await Promise.all(
      Array.from(
        { length: 24 },
        async (_, at) =>
          (await signToken({ user: `user-${at}`, agent: 'invoices', days: 1 }, key, 'the key')).token,
      ),
    ),
    /** Runs the body of an async function in a pod, with `chat` and `keys` in scope, and resolves to its result. */
    run: async <Result>(
      pod: 'injected' | 'function',
      body: string,
      keys: readonly string[] = [],
    ): Promise<Result> => {
      const script = `${CHAT} (async (keys) => { ${body} })(${JSON.stringify(keys)}).then((result) => { console.log(JSON.stringify(result ?? null)); process.exit(); })`;
      return JSON.parse(
        await flyball.kubectl('exec', '-n', 'functions', pod, '-c', 'agent', '--', 'node', '-e', script),
      );
    },
    /** The number of calls that the provider has received with its key. */
    billed: async () => (await flyball.meter()).accounts[PROVIDER_KEY]?.calls ?? 0,
  };
}
