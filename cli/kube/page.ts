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
    doc: 'The namespace, or several with commas between them; by default that of the context.',
  },
  allNamespaces: { ...SWITCH, flag: '--all-namespaces', short: '-A', doc: 'All that you may see.' },
  act: { ...SWITCH, flag: '--act', doc: 'Its holder may also answer, stop, resume and allow more.' },
  for: {
    flag: '--for',
    parser: duration(1_000, MAX_LINK_MS),
    default: '8h',
    doc: 'It expires after this time; at most 168h.',
  },
  to: {
    flag: '--to',
    parser: string('NAME'),
    doc: 'The person that the link is for. The Activity view shows this name beside yours.',
  },
  forward: { ...SWITCH, flag: '--forward', doc: 'Forward a port even where the page has an address.' },
} as const;

const TABLE = {
  ...LINK_FLAGS,
  revokeAll: { ...SWITCH, flag: '--revoke-all', doc: 'End every link and every sign-in, of everybody.' },
  ...KUBECTL_SETTINGS,
} as const;

type Page = Invocation<typeof TABLE>;

export const clusterPage = clusterCommand({
  name: 'page',
  summary: 'an expiring link to the page, also for people without kubectl',
  group: 'observe',
  usage: ['page [-n NAMESPACE | -A] [--act] [--for DURATION] [--to NAME] [--forward]', 'page --revoke-all'],
  description:
    'Prints a link that signs in anyone who opens it. It is read-only unless you give --act, and never has more rights than you have.\n' +
    'If the chart has no page.url, it forwards a port and runs until you end it. It needs the right to forward ports to an\n' +
    'operator; others sign in with a token. More: docs/kubernetes/security.md#web-ui-access.',
  examples: [
    ['kubectl flyball page -A --act', 'for yourself'],
    ['kubectl flyball page -n team-a --to maria --for 72h', 'for a team lead, to read'],
  ],
  table: TABLE,
  positionals: { max: 0, includesRest: true, hint: (word) => `For a namespace write -n ${word}` },
  run: async (invocation) => {
    const kubectl = new Kubectl(invocation.settings);
    return invocation.settings.revokeAll ? revokeAll(kubectl, invocation) : showLink(kubectl, invocation);
  },
});

async function revokeAll(kubectl: Kubectl, { given, terminal }: Page): Promise<number> {
  const other = Object.keys(LINK_FLAGS).find((name) => given.has(name));
  if (other !== undefined)
    throw new Problem('INVALID', `--revoke-all ends the links of everybody: leave ${given.get(other)} out`);
  const query = new URLSearchParams({ by: await kubectl.currentUser() });
  await withReadyOperator(kubectl, async (health, pod) =>
    bodyOf(await postRawAction(health, `${REVOKE_PATH}?${query}`), pod),
  );
  terminal.out('Every link and every sign-in has ended.\n');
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
    terminal.err('It works on this machine until you press Ctrl-C. For others, set page.url in the chart.\n');
    if (await Promise.race([stopped, forward.ended.then(() => false)])) return EXIT.ok;
    throw new Problem('UNAVAILABLE', `the port of ${pod} is no longer forwarded: run this again`);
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
    404: 'has no page: upgrade the chart',
    431: 'cannot put so many groups and namespaces into a link: name fewer, or sign in with a token',
  };
  const reason = fetched.kind === 'rejected' ? reasons[fetched.status] : 'does not answer in time: try again';
  throw new Problem('UNAVAILABLE', `${pod} ${reason ?? 'could not do it: its log says why'}`);
}

function describe({ namespaces, mayAct }: LinkRequest, { name, untilMs }: Link): string {
  const where = namespaces?.join(', ') ?? 'every namespace that you may see';
  const until = new Date(untilMs).toISOString().replace(/\.\d+/, '');
  const actions = mayAct ? `, and act there as "${name}",` : '';
  return `Anyone with this link can read ${where}${actions} until ${until}.`;
}
