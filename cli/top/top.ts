// `flyball top`: shows the current agents and the usage of limits, for this machine or for the control plane.

import { setTimeout as pause } from 'node:timers/promises';
import { listBlocked } from '../../core/page/blocked.ts';
import type { Blocked } from '../../core/page/page-api.ts';
import { toPlansField } from '../../core/subscriptions/plan-rows.ts';
import { getView, isForeign, OTHER_ACCOUNT } from '../../lib/admin/view-client.ts';
import { boolean, urls } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { controlHistory, machineHistory } from '../history/history-source.ts';
import { MachineState } from '../history/machine-state.ts';
import { readNow } from '../history/show-history.ts';
import { fetchSpentToday, type SpentToday, withSpentToday } from '../history/spent-today.ts';
import { askForViews, describeRunning, reconcileViews, toLiveViews } from '../machine/live-view.ts';
import { findMachine, type Machine, machineAt, orDefaultPort, URL_FILTER } from '../machine/machine.ts';
import { listPlans } from '../machine/machine-plans.ts';
import { mergeViews } from '../machine/merge-views.ts';
import { topPage } from '../machine/top-page.ts';
import { blockedLines } from '../terminal/blocked-lines.ts';
import { enterAlternateScreen } from '../terminal/screen.ts';
import { controlPlanePage } from './control-plane-page.ts';
import { fetchControlPlane } from './control-plane-view.ts';

/** Timeout of the query for today's spend. The page waits for that query, and omits the line if it fails. */
const TODAY_TIMEOUT_MS = 5_000;

const TABLE = {
  url: URL_FILTER,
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
    'Shows the agents of your runs and services and the usage of their limits, highest usage first. It refreshes every second until\n' +
    'you press Ctrl-C. Rates are measured over the last minute.\n' +
    'With --control, it shows the shared limits: their usage, the share of each sidecar, and the disconnected sidecars.',
  examples: [
    ['flyball top', 'all your runs and services'],
    ['flyball top --once --json | jq .agents', 'for a script'],
    ['flyball top --control http://127.0.0.1:15592', 'the control plane'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To specify an address, use --url' },
  run: async ({ settings, terminal, fail }) => {
    const { control, url: sidecar, json } = settings;
    const find = () =>
      sidecar ? machineAt(new URL('/', sidecar)) : orDefaultPort(findMachine(terminal.env));
    const watch: TopWatch = control
      ? (style) => pollControlPlane(control, json, style, control[0])
      : watchMachine(find, json, terminal.env);
    if (await showTop(watch, settings, terminal)) return EXIT.ok;
    return fail(control === undefined ? await noSidecar(find()) : await noReplica(control), EXIT.failed);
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
  if (first === undefined) return false;
  if (once || terminal.size() === undefined) {
    // Poll twice. Sidecars report to the control plane once a second, so the second poll includes every call made
    // before the first poll.
    await pause(REFRESH_MS);
    const second = await watch(outStyle(terminal));
    terminal.out(`${(second ?? first).join('\n')}\n`);
  } else if (json) await repeat(watch, terminal, (lines) => terminal.out(`${lines.join('\n')}\n`));
  else await showLive(watch, terminal);
  return true;
}

/** Polls once, and renders the page in this style. Resolves to undefined if nothing responds. */
export type TopWatch = (style: OutputStyle) => Promise<readonly string[] | undefined>;

/** Returns a function that polls the processes once. It calls `find` each time, because runs come and go. */
export function watchMachine(find: () => Machine, asJson: boolean, env: NodeJS.ProcessEnv): TopWatch {
  const reader = new MachineState(env);
  return async (style) => {
    const machine = find();
    const replies = await askForViews(machine);
    const live = toLiveViews(replies);
    if (live[0] === undefined) return undefined;
    const view = {
      ...live[0].view,
      // These describe one process, for the web UI.
      activity: undefined,
      policyStops: undefined,
      toolRules: undefined,
      ...mergeViews(reconcileViews(machine, live)),
      ...toPlansField(listPlans(machine, live)),
    };
    const sidecars = live.filter((each) => each.view.hasHistory).map(({ sidecar }) => sidecar);
    const history = machineHistory({ ...machine, sidecars }, TODAY_TIMEOUT_MS);
    const today = sidecars.length > 0 ? await fetchSpentToday(history) : undefined;
    const blocked = listBlocked(await reader.read({ ...machine, sidecars }, live, history), readNow());
    if (asJson) return [JSON.stringify({ ...view, today, blocked })];
    const page = topPage(view, style, 'machine').toSpliced(1, 0, ...describeRunning(replies));
    return withSpentToday(withBlocked(page, blocked, style), today);
  };
}

/** Polls the replicas at these addresses once. See `controlPlanePage` for the meaning of `control`. */
export async function pollControlPlane(
  addresses: readonly URL[],
  asJson: boolean,
  style: OutputStyle,
  control?: URL,
): Promise<readonly string[] | undefined> {
  const view = await fetchControlPlane(addresses);
  if (view === undefined) return undefined;
  const fetching = fetchBlocked(addresses);
  let today: SpentToday | undefined;
  for (const address of addresses) today ??= await fetchSpentToday(controlHistory(address, TODAY_TIMEOUT_MS));
  const blocked = await fetching;
  if (asJson) return [JSON.stringify({ ...view, today, blocked })];
  return withSpentToday(withBlocked(controlPlanePage(view, control, style), blocked, style), today);
}

/** Returns undefined if no replica can tell, for example while etcd is unavailable. */
async function fetchBlocked(addresses: readonly URL[]): Promise<readonly Blocked[] | undefined> {
  const path = `/v1/blocked?${new URLSearchParams({ timeZone: readNow().timeZone })}`;
  for (const address of addresses) {
    const fetched = await getView(address, path);
    if (fetched.kind === 'answered' && Array.isArray(fetched.body)) return fetched.body;
  }
  return undefined;
}

/** Inserts the blocked agents below the header. */
function withBlocked(
  page: readonly string[],
  blocked: readonly Blocked[] | undefined,
  style: OutputStyle,
): string[] {
  return page.toSpliced(page.indexOf('') + 1, 0, ...blockedLines(blocked ?? [], style));
}

async function noSidecar(machine: Machine): Promise<string> {
  const causes = (await askForViews(machine)).flatMap(({ sidecar, fetched, tooOld }) =>
    isForeign(fetched) ? `the sidecar at ${sidecar.name} ${OTHER_ACCOUNT}` : (tooOld ?? []),
  );
  if (causes.length > 0) return causes.join('; ');
  return `no sidecar responded at ${machine.sidecars.map(({ name }) => name).join(', ')}; start or resume one, or specify its address with --url`;
}

async function noReplica(addresses: readonly URL[]): Promise<string> {
  for (const address of addresses)
    if (isForeign(await getView(address, '/v1/control'))) return `${address.origin} ${OTHER_ACCOUNT}`;
  const origins = addresses.map(({ origin }) => origin).join(', ');
  return `no control replica responded at ${origins}; check that it is running, and use its --health address, not its address for sidecars`;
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
    show(seen ?? ['No response; retrying.']);
    const next = pause(REFRESH_MS, undefined, stop);
    await Promise.race([stopped, next]).catch(() => undefined);
  }
}
