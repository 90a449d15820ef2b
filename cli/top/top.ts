// `flyball top`: shows the current agents and the usage of limits, for one sidecar or for the control plane.

import { setTimeout as pause } from 'node:timers/promises';
import { isMap } from '../../core/common/plain-value.ts';
import { getView } from '../../lib/admin/view-client.ts';
import { boolean, url, urls } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import type { TopView } from '../../sidecar/observe/views/top-view.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { controlHistory, sidecarHistory } from '../history/history-source.ts';
import { fetchSpentToday, type SpentToday, withSpentToday } from '../history/spent-today.ts';
import { enterAlternateScreen } from '../terminal/screen.ts';
import { controlPlanePage } from './control-plane-page.ts';
import { fetchControlPlane } from './control-plane-view.ts';
import { topPage } from './top-page.ts';
import { UsageRates } from './usage-rates.ts';

/** Timeout of the query for today's spend. The page waits for that query, and omits the line if it fails. */
const TODAY_TIMEOUT_MS = 5_000;

const TABLE = {
  url: {
    flag: '--url',
    env: 'FLYBALL_URL',
    parser: url(DEFAULT_ORIGIN),
    default: DEFAULT_ORIGIN,
    doc: 'The running sidecar to query. An agent name in the URL is ignored.',
  },
  control: {
    flag: '--control',
    parser: urls('http://127.0.0.1:15592'),
    doc: 'Show the control plane instead: the health addresses of replicas. Other replicas on this machine are found automatically.',
  },
  once: {
    flag: '--once',
    parser: boolean(),
    default: 'false',
    doc: 'Print once, and exit. This is the default if the output is not a terminal.',
  },
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'Print one line of JSON instead of tables.',
  },
} as const;

const REFRESH_MS = 1_000;

/** Shows the usage of every limit and agent. */
export const top: Command<typeof TABLE> = {
  name: 'top',
  summary: 'show live usage by limit, key and agent',
  group: 'observe',
  usage: ['top [--url URL] [--once] [--json]', 'top --control URL[,URL] [--once] [--json]'],
  description:
    'Shows the agents of a running sidecar and the usage of its limits, highest usage first. It refreshes every second until\n' +
    'you press Ctrl-C. Rates are measured over the last minute.\n' +
    'With --control, it shows the shared limits: their usage, the share of each sidecar, and the disconnected sidecars.',
  examples: [
    ['flyball top', 'the sidecar on this machine'],
    ['flyball top --once --json | jq .agents', 'for a script'],
    ['flyball top --control http://127.0.0.1:15592', 'the control plane'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To specify an address, use --url' },
  run: async ({ settings, terminal, fail }) => {
    const { control, url: sidecar, json } = settings;
    const watch = control === undefined ? watchSidecar(sidecar, json) : watchCluster(control, json);
    if (await showTop(watch, settings, terminal)) return EXIT.ok;
    return fail(control === undefined ? noSidecar(sidecar) : noReplica(control), EXIT.failed);
  },
};

/** The settings that `flyball top` and `kubectl flyball top` have in common. */
export const SHOWN_SETTINGS = { once: TABLE.once, json: TABLE.json } as const;

/** Shows the page once, or until a stop signal arrives. Resolves to false if the first poll gets no response. */
export async function showTop(
  watch: TopWatch,
  { once, json }: SettingsOf<typeof SHOWN_SETTINGS>,
  terminal: Terminal,
): Promise<boolean> {
  const first = await watch(outStyle(terminal));
  if (first.kind === 'unavailable') return false;
  if (once || terminal.size() === undefined) {
    // Poll twice. Sidecars report to the control plane once a second, so the second poll includes every call made
    // before the first poll.
    await pause(REFRESH_MS);
    const second = await watch(outStyle(terminal));
    terminal.out(`${(second.kind === 'seen' ? second : first).lines.join('\n')}\n`);
  } else if (json) await repeat(watch, terminal, (lines) => terminal.out(`${lines.join('\n')}\n`));
  else await showLive(watch, terminal);
  return true;
}

/** The result of one poll. */
type TopPoll =
  | { readonly kind: 'seen'; readonly lines: readonly string[] }
  | { readonly kind: 'unavailable' };

/** Polls once, and renders the page in this style. */
export type TopWatch = (style: OutputStyle) => Promise<TopPoll>;

/** Returns a function that polls the sidecar once. */
export function watchSidecar(base: URL, asJson: boolean): TopWatch {
  const rates = new UsageRates();
  const root = new URL('/', base);
  return async (style) => {
    const view = await fetchTopView(root);
    if (view === undefined) return { kind: 'unavailable' };
    rates.add(view);
    const today = view.hasHistory ? await fetchSpentToday(sidecarHistory(root, TODAY_TIMEOUT_MS)) : undefined;
    if (!asJson)
      return {
        kind: 'seen',
        lines: withSpentToday(
          topPage(view, (agent) => rates.of(agent), style),
          today,
        ),
      };
    const agents = view.agents.map((agent) => ({ ...agent, ...rates.of(agent.agent) }));
    return { kind: 'seen', lines: [JSON.stringify({ ...view, agents, today })] };
  };
}

/** Fetches the view of a sidecar; undefined if no sidecar responds. */
export async function fetchTopView(root: URL): Promise<TopView | undefined> {
  const fetched = await getView(root, '/v1/top');
  return fetched.kind === 'answered' && isTopView(fetched.body) ? fetched.body : undefined;
}

function watchCluster(addresses: readonly URL[], asJson: boolean): TopWatch {
  return (style) => pollControlPlane(addresses, asJson, style, addresses[0]);
}

/** Polls the replicas at these addresses once. See `controlPlanePage` for the meaning of `control`. */
export async function pollControlPlane(
  addresses: readonly URL[],
  asJson: boolean,
  style: OutputStyle,
  control?: URL,
): Promise<TopPoll> {
  const view = await fetchControlPlane(addresses);
  if (view === undefined) return { kind: 'unavailable' };
  let today: SpentToday | undefined;
  for (const address of addresses) today ??= await fetchSpentToday(controlHistory(address, TODAY_TIMEOUT_MS));
  if (asJson) return { kind: 'seen', lines: [JSON.stringify({ ...view, today })] };
  return { kind: 'seen', lines: withSpentToday(controlPlanePage(view, control, style), today) };
}

function noSidecar({ origin }: URL): string {
  return `no sidecar responded at ${origin}; specify its address with --url`;
}

function noReplica(addresses: readonly URL[]): string {
  const origins = addresses.map(({ origin }) => origin).join(', ');
  return `no control replica responded at ${origins}; check that it is running, and use its --health address, not its address for sidecars`;
}

/** Checks just enough of the body to identify it as a sidecar's response. The other fields are not validated. */
function isTopView(body: unknown): body is TopView {
  return (
    isMap(body) &&
    typeof body.flyball === 'string' &&
    Array.isArray(body.limits) &&
    Array.isArray(body.agents)
  );
}

async function showLive(watch: TopWatch, terminal: Terminal): Promise<void> {
  const screen = enterAlternateScreen(terminal);
  try {
    await repeat(watch, terminal, (lines) => screen.show(lines));
  } finally {
    screen.leave();
  }
}

/**
 * Polls and shows the page every second, until a stop signal arrives or the terminal closes. A failed poll is retried.
 */
async function repeat(
  watch: TopWatch,
  terminal: Terminal,
  show: (lines: readonly string[]) => void,
): Promise<void> {
  const stop = new AbortController();
  const stopped = untilStopped().then(() => stop.abort());
  while (!stop.signal.aborted && terminal.size() !== undefined) {
    const seen = await watch(outStyle(terminal));
    if (stop.signal.aborted) return;
    show(seen.kind === 'seen' ? seen.lines : [NO_RESPONSE]);
    const next = pause(REFRESH_MS, undefined, stop);
    await Promise.race([stopped, next]).catch(() => undefined);
  }
}

const NO_RESPONSE = 'No response; retrying.';
