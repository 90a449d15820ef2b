// `kubectl flyball token USER`: issues an API key for the gateway of a namespace.

import { CLEAN_ID } from '../../core/call/call.ts';
import { toTimestamp } from '../../core/common/timestamp.ts';
import type { AgentRecord } from '../../lib/admin/agent-record.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { GATEWAY } from '../../operator/inject/gateway-caller.ts';
import { EXIT } from '../command/command.ts';
import { recordToken } from '../gateway/record-token.ts';
import { signToken } from '../gateway/sign-token.ts';
import { TOKEN_FLAGS } from '../gateway/token-flags.ts';
import { withClusterAdmin } from './cluster-admin.ts';
import { clusterCommand, toClusterTarget } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { ensureSigningKey, TOKEN_SECRET } from './signing-key.ts';

export const clusterToken = clusterCommand({
  name: 'token',
  summary: "issue an API key for a namespace's gateway",
  group: 'share',
  usage: ['token USER [--budget DOLLARS] [--claim NAME=VALUE] [--agent NAME] [--days N] [-n NAMESPACE]'],
  description:
    'Prints a token that USER sends to the gateway as the API key. The policies that will apply, and the command that\n' +
    `revokes the token, are printed to standard error. Requires permission to read the Secret ${TOKEN_SECRET},\n` +
    'which the first token creates. Recording the token requires the admin role in the namespace.',
  examples: [
    ['kubectl flyball token billing --agent invoices -n agents > token', 'valid for 90 days'],
    ['kubectl flyball token carol --budget 20 -n agents > token', 'carol may spend $20 in total'],
  ],
  table: { ...TOKEN_FLAGS, namespace: NAMESPACE_SETTING, ...KUBECTL_SETTINGS },
  positionals: { required: 'USER', max: 1, hint: () => 'For example: token billing --agent invoices' },
  run: async ({ settings, words: [user = ''], terminal, program }) => {
    if (!CLEAN_ID.test(user)) throw new Problem('INVALID', 'USER is not a valid user name');
    const kubectl = new Kubectl(settings);
    const namespace = settings.namespace ?? (await kubectl.currentNamespace());
    const gateway = await findGateway(kubectl, namespace);
    const key = await ensureSigningKey(kubectl, namespace);
    const signed = await signToken({ ...settings, user }, key.pem, `the Secret ${TOKEN_SECRET}`);
    const lines = [
      ...(key.isNew ? [await announceKey(kubectl, gateway)] : []),
      `The token for ${user} is valid until ${toTimestamp(signed.expiresMs)}.`,
      gateway.policies.length === 0
        ? 'warning: no policy selects the gateway, so no limit applies to this token: run kubectl flyball doctor'
        : `Policies that apply: ${gateway.policies.join(', ')}`,
      ...(await recordToken(signed, toClusterTarget(kubectl), { namespace }, { terminal, program })),
    ];
    terminal.out(`${signed.token}\n`);
    terminal.err(`${lines.join('\n')}\n`);
    return EXIT.ok;
  },
});

/** Asks the operator, because a namespace's administrator may not list the cluster policies that select the gateway. */
async function findGateway(kubectl: Kubectl, namespace: string): Promise<AgentRecord> {
  const agents = await withClusterAdmin(kubectl, namespace, (admin) => admin.agents(namespace));
  const gateway = agents.find(({ owners }) => owners.includes(`deployment/${GATEWAY}`));
  if (gateway !== undefined) return gateway;
  throw new Problem(
    'NOT_FOUND',
    `no gateway found in the namespace "${namespace}": select another with -n, or set the chart value gateways.${namespace}.tlsSecret`,
  );
}

/** Annotates the replicas, so that kubelet mounts the new key now instead of at its next sync. Returns a message. */
async function announceKey(kubectl: Kubectl, { namespace, pods }: AgentRecord): Promise<string> {
  const annotation = `gateway.flyball.dev/key-created=${toTimestamp(Date.now())}`;
  const delay = await kubectl
    .run('annotate', 'pods', ...pods, `--namespace=${namespace}`, '--overwrite', annotation)
    .then(
      () => 'a few seconds',
      () => 'two minutes',
    );
  return `Created a signing key in the Secret ${TOKEN_SECRET}. The gateway accepts its tokens within ${delay}.`;
}
