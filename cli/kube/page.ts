// `kubectl flyball page`: prints an expiring link to the web UI.

import { mapOf } from '../../core/common/plain-value.ts';
import { postRawAction, type ViewResponse } from '../../lib/admin/view-client.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, duration, string } from '../../lib/runtime/setting-parsers.ts';
import {
  LINKS_PATH,
  type Link,
  type LinkReply,
  type LinkRequest,
  MAX_LINK_MS,
  REVOKE_PATH,
} from '../../operator/kube/page/link-request.ts';
import { PAGE_PORT } from '../../operator/kube/page/page-settings.ts';
import { EXIT, type Invocation } from '../command/command.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { withPortForward } from './port-forward.ts';
import { withReadyOperator } from './ready-operator.ts';

const SWITCH = { parser: boolean(), default: 'false' } as const;

const LINK_FLAGS = {
  namespace: {
    ...NAMESPACE_SETTING,
    doc: "Comma-separated namespaces. Defaults to the current context's namespace.",
  },
  allNamespaces: {
    ...SWITCH,
    flag: '--all-namespaces',
    short: '-A',
    doc: 'All namespaces that you can access.',
  },
  act: {
    ...SWITCH,
    flag: '--act',
    doc: 'Also let users of the link approve, deny, stop, resume and top up.',
  },
  for: {
    flag: '--for',
    parser: duration(1_000, MAX_LINK_MS),
    default: '8h',
    doc: 'How long the link is valid; at most 168h.',
  },
  to: {
    flag: '--to',
    parser: string('NAME'),
    doc: 'The recipient of the link. The Activity view shows this name next to yours.',
  },
  forward: { ...SWITCH, flag: '--forward', doc: 'Forward a port even if the web UI has a URL.' },
} as const;

const TABLE = {
  ...LINK_FLAGS,
  revokeAll: { ...SWITCH, flag: '--revoke-all', doc: 'Revoke all links and sign out all users.' },
  ...KUBECTL_SETTINGS,
} as const;

type Page = Invocation<typeof TABLE>;

export const clusterPage = clusterCommand({
  name: 'page',
  summary: 'create an expiring link to the web UI, usable without kubectl',
  group: 'observe',
  usage: ['page [-n NAMESPACE | -A] [--act] [--for DURATION] [--to NAME] [--forward]', 'page --revoke-all'],
  description:
    'Prints a link that signs in anyone who opens it. The link is read-only without --act, and never exceeds your own permissions.\n' +
    'If the chart has no page.url, the command forwards a port until you stop it. It requires permission to port-forward to an\n' +
    'operator; users without that permission sign in with a token. See docs/kubernetes/access.md#web-ui-access.',
  examples: [
    ['kubectl flyball page -A --act', 'for yourself'],
    ['kubectl flyball page -n team-a --to maria --for 72h', 'read-only, for a team lead'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: (word) => `To select a namespace, use -n ${word}` },
  run: async (invocation) => {
    const kubectl = new Kubectl(invocation.settings);
    return invocation.settings.revokeAll ? revokeAll(kubectl, invocation) : showLink(kubectl, invocation);
  },
});

async function revokeAll(kubectl: Kubectl, { given, terminal }: Page): Promise<number> {
  const other = Object.keys(LINK_FLAGS).find((name) => given.has(name));
  if (other !== undefined)
    throw new Problem('INVALID', `--revoke-all cannot be combined with ${given.get(other)}`);
  const query = new URLSearchParams({ by: await kubectl.currentUser() });
  await withReadyOperator(kubectl, async (health, pod) =>
    bodyOf(await postRawAction(health, `${REVOKE_PATH}?${query}`), pod),
  );
  terminal.out('Revoked all links and signed out all users.\n');
  return EXIT.ok;
}

async function showLink(kubectl: Kubectl, { settings, terminal }: Page): Promise<number> {
  const request = await toRequest(kubectl, settings);
  const query = new URLSearchParams({ request: JSON.stringify(request) });
  const { reply, pod } = await withReadyOperator(kubectl, async (health, pod) => {
    // The cast is safe: the operator returns this type.
    const reply = bodyOf(await postRawAction(health, `${LINKS_PATH}?${query}`), pod) as LinkReply;
    return { reply, pod };
  });
  if (reply.kind === 'denied') throw new Problem('FORBIDDEN', toPrintable(reply.detail, MAX_LINE));
  const show = (address: string): void => {
    terminal.out(`${toPrintable(`${address}#link=${reply.token}`, MAX_LINE)}\n`);
    terminal.err(`${toPrintable(describe(request, reply), MAX_LINE)}\n`);
  };
  if (reply.url !== null && !settings.forward) {
    show(reply.url);
    return EXIT.ok;
  }
  const [namespace, name = ''] = pod.split('/');
  return withPortForward(kubectl, { namespace, name, ports: [PAGE_PORT] }, async (forward) => {
    const stopped = untilStopped().then(() => true);
    show(forward.addressOf(PAGE_PORT).href);
    terminal.err(
      'The link works on this machine until you press Ctrl-C. To share links, set page.url in the chart.\n',
    );
    if (await Promise.race([stopped, forward.ended.then(() => false)])) return EXIT.ok;
    throw new Problem('UNAVAILABLE', `port forwarding to ${pod} has stopped: run this command again`);
  });
}

const MAX_LINE = 8_192;

async function toRequest(kubectl: Kubectl, settings: Page['settings']): Promise<LinkRequest> {
  const { allNamespaces, namespace } = settings;
  const named = allNamespaces ? undefined : (namespace ?? (await kubectl.currentNamespace()));
  const namespaces = named?.split(',').map((each) => each.trim());
  const { status } = mapOf(JSON.parse(await kubectl.run('auth', 'whoami', '-o', 'json')));
  const maker = mapOf(status).userInfo;
  return { maker, namespaces, mayAct: settings.act, lastsMs: settings.for, holder: settings.to };
}

function bodyOf(fetched: ViewResponse, pod: string): unknown {
  if (fetched.kind === 'answered') return fetched.body;
  const reasons: Readonly<Record<number, string>> = {
    404: 'does not serve the web UI: upgrade the chart',
    431: 'cannot fit this many groups and namespaces into a link: specify fewer, or sign in with a token',
  };
  const reason = fetched.kind === 'rejected' ? reasons[fetched.status] : 'did not respond in time: try again';
  throw new Problem('UNAVAILABLE', `${pod} ${reason ?? 'failed to handle the request: check its logs'}`);
}

function describe({ namespaces, mayAct }: LinkRequest, { name, untilMs }: Link): string {
  const where = namespaces?.join(', ') ?? 'all namespaces that you can access';
  const until = new Date(untilMs).toISOString().replace(/\.\d+/, '');
  const actions = mayAct ? `, and perform actions as "${name}",` : '';
  return `Anyone with this link can read ${where}${actions} until ${until}.`;
}
