// `flyball top`: who calls now, and how full the limits are; at one sidecar, or in the whole cluster.

import { setTimeout as pause } from 'node:timers/promises';
import { isMap } from '../../core/common/plain-value.ts';
import { boolean, url, urls } from '../../runtime/setting-parsers.ts';
import type { SettingsOf } from '../../runtime/settings.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import type { TopView } from '../../sidecar/views/top-view.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { ask } from '../command/view-client.ts';
import { controlHistory, sidecarHistory } from '../history/history-place.ts';
import { askSpentToday, type SpentToday, withSpentToday } from '../history/spent-today.ts';
import { takeScreen } from '../terminal/screen.ts';
import { controlPlanePage } from './control-plane-page.ts';
import { askControlPlane } from './control-plane-view.ts';
import { topPage } from './top-page.ts';
import { UseRates } from './use-rates.ts';

/** The screen waits for it, and does without it. */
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
    doc: 'Measure for one second, print once, and exit. This is the default if the output is not a terminal.',
  },
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'One line of JSON instead of tables.',
  },
} as const;

const REFRESH_MS = 1_000;

/** Shows the use of every limit and agent. */
export const top: Command<typeof TABLE> = {
  name: 'top',
  summary: 'live use: limits, keys and agents',
  usage: ['top [--url URL] [--once] [--json]', 'top --control URL[,URL] [--once] [--json]'],
  description:
    'Shows the agents of a running sidecar and the usage of its limits, the most used first. It refreshes every second; Ctrl-C\n' +
    'ends it. Rates are those of the last minute, or of the time since the command was started.\n' +
    'With --control it shows the shared limits: their usage, the share of each sidecar, and the disconnected sidecars.',
  examples: [
    ['flyball top', 'the sidecar on this machine'],
    ['flyball top --once --json | jq .agents', 'for a script'],
    ['flyball top --control http://127.0.0.1:15592', 'the control plane'],
  ],
  table: TABLE,
  run: async ({ settings, words, terminal }) => {
    if (words.length > 0) {
      terminal.err(`flyball top: unexpected argument "${words[0]}". Give an address with --url\n`);
      return EXIT.usage;
    }
    const { control, url: sidecar, json } = settings;
    const watch = control === undefined ? watchSidecar(sidecar, json) : watchCluster(control, json);
    if (await showTop(watch, settings, terminal)) return EXIT.ok;
    terminal.err(`flyball top: ${control === undefined ? noSidecar(sidecar) : noReplica(control)}\n`);
    return EXIT.failed;
  },
};

/** Settings of what is shown, wherever it comes from. */
export const SHOWN_SETTINGS = { once: TABLE.once, json: TABLE.json } as const;

/** Shows what is seen, once or until we are told to stop. Resolves to false when nobody answers at first. */
export async function showTop(
  watch: () => Promise<Seen>,
  { once, json }: SettingsOf<typeof SHOWN_SETTINGS>,
  terminal: Terminal,
): Promise<boolean> {
  const first = await watch();
  if (first.kind === 'silent') return false;
  if (once || terminal.size() === undefined) {
    await pause(REFRESH_MS);
    const second = await watch();
    terminal.out(`${(second.kind === 'seen' ? second : first).lines.join('\n')}\n`);
  } else if (json) await repeat(watch, terminal, (lines) => terminal.out(`${lines.join('\n')}\n`));
  else await showLive(watch, terminal);
  return true;
}

/** What came of looking. */
export type Seen = { readonly kind: 'seen'; readonly lines: readonly string[] } | { readonly kind: 'silent' };

/** Looks once more at each call. */
export function watchSidecar(base: URL, asJson: boolean): () => Promise<Seen> {
  const rates = new UseRates();
  const root = new URL('/', base);
  return async () => {
    const view = await askSidecar(root);
    if (view === undefined) return { kind: 'silent' };
    rates.add(view);
    const today = view.hasHistory ? await askSpentToday(sidecarHistory(root, TODAY_TIMEOUT_MS)) : undefined;
    if (!asJson)
      return {
        kind: 'seen',
        lines: withSpentToday(
          topPage(view, (agent) => rates.of(agent)),
          today,
        ),
      };
    const agents = view.agents.map((agent) => ({ ...agent, ...rates.of(agent.agent) }));
    return { kind: 'seen', lines: [JSON.stringify({ ...view, agents, today })] };
  };
}

/** Undefined where no sidecar answers there. */
export async function askSidecar(root: URL): Promise<TopView | undefined> {
  const asked = await ask(root, '/v1/top');
  return asked.kind === 'answered' && isTopView(asked.body) ? asked.body : undefined;
}

function watchCluster(addresses: readonly URL[], asJson: boolean): () => Promise<Seen> {
  return () => lookAtCluster(addresses, asJson, addresses[0]);
}

/** Asks the replicas at these addresses. `control` as in `controlPlanePage`. */
export async function lookAtCluster(
  addresses: readonly URL[],
  asJson: boolean,
  control?: URL,
): Promise<Seen> {
  const view = await askControlPlane(addresses);
  if (view === undefined) return { kind: 'silent' };
  let today: SpentToday | undefined;
  for (const address of addresses) today ??= await askSpentToday(controlHistory(address, TODAY_TIMEOUT_MS));
  if (asJson) return { kind: 'seen', lines: [JSON.stringify({ ...view, today })] };
  return { kind: 'seen', lines: withSpentToday(controlPlanePage(view, control), today) };
}

function noSidecar({ origin }: URL): string {
  return `no sidecar answers at ${origin}; give its address with --url`;
}

function noReplica(addresses: readonly URL[]): string {
  const origins = addresses.map(({ origin }) => origin).join(', ');
  return `no control replica answers at ${origins}; is it running? Give the address of its --health, not that for sidecars`;
}

/** Only a sidecar answers so; of its version the rest follows. */
function isTopView(body: unknown): body is TopView {
  return (
    isMap(body) &&
    typeof body.flyball === 'string' &&
    Array.isArray(body.limits) &&
    Array.isArray(body.agents)
  );
}

async function showLive(watch: () => Promise<Seen>, terminal: Terminal): Promise<void> {
  const screen = takeScreen(terminal);
  try {
    await repeat(watch, terminal, (lines) => screen.show(lines));
  } finally {
    screen.leave();
  }
}

/** Shows what is seen each second until we are told to stop, or the screen is gone. Who is away may come back. */
async function repeat(
  watch: () => Promise<Seen>,
  terminal: Terminal,
  show: (lines: readonly string[]) => void,
): Promise<void> {
  const stop = new AbortController();
  const stopped = untilStopped().then(() => stop.abort());
  while (!stop.signal.aborted && terminal.size() !== undefined) {
    const seen = await watch();
    if (stop.signal.aborted) return;
    show(seen.kind === 'seen' ? seen.lines : [AWAY]);
    const next = pause(REFRESH_MS, undefined, stop);
    await Promise.race([stopped, next]).catch(() => undefined);
  }
}

const AWAY = 'No response; retrying.';
