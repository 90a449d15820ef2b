// The `stop`, `resume` and `stops` commands.

import { namespaceOfStop } from '../../core/page/causes.ts';
import type { StopTarget } from '../../core/policy/stop-rule.ts';
import { findUnknownAction } from '../../core/policy/tool-list.ts';
import { reachInWords } from '../../core/stops/reach-words.ts';
import {
  activeAt,
  hasEffect,
  isSameTarget,
  type StopAction,
  toActionData,
} from '../../core/stops/stop-action.ts';
import { targetAsFlags } from '../../core/stops/target-words.ts';
import type { StopResult } from '../../lib/admin/admin.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { MAX_STOPS } from '../../operator/stops/stop-register.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { NARROWING_FLAGS, namespaceOf } from '../command/namespace-flags.ts';
import { outStyle } from '../command/output-style.ts';
import { adminCommand, controlFlag, type Target } from '../command/target.ts';
import { toLocalEnd, toLocalTime } from '../terminal/local-time.ts';
import { tableLines } from '../terminal/table.ts';
import { machineStops, type StopAdmin } from './machine-stops.ts';
import { type ListedStop, toListWarnings, toReachCell, toReachWarnings } from './reach-lines.ts';
import {
  checkTyping,
  END_FLAGS,
  NO_TARGET_ARGUMENT,
  readEnd,
  readTarget,
  TARGET_FLAGS,
} from './stop-flags.ts';
import { describeStop, describeTarget, describeUnconfirmed, withoutDefaultNamespace } from './stop-words.ts';

const CONTROL = controlFlag(
  'The health address of any control replica. Uses that control plane instead of this machine.',
);

const CLUSTER_TARGET_FLAGS = {
  ...TARGET_FLAGS,
  namespace: {
    ...TARGET_FLAGS.namespace,
    doc: "The namespace; defaults to the current context's. Used alone, targets all of its agents.",
  },
  allNamespaces: { ...NARROWING_FLAGS.allNamespaces, doc: 'In every namespace.' },
} as const;

const LIST_FLAGS = {
  history: {
    flag: '--history',
    parser: boolean(),
    default: 'false',
    doc: 'List all past stops and resumes, instead of the active stops.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'Print one line of JSON per entry.' },
} as const;

export const stop = adminCommand({
  name: 'stop',
  summary: 'stop an agent, user, session, tool or namespace now',
  group: 'intervene',
  exitCodes: {
    0: 'the stop is confirmed, or matches no running agent',
    1: 'the stop is in force, but a process, pod or cluster has not confirmed it',
  },
  flyball: {
    usage: ['stop TARGET [--for DURATION | --until TIME] [--reason TEXT] [--control URL]'],
    description:
      'Within a second, open responses are aborted, and held and new calls are denied with the reason. The stop persists across restarts until\n' +
      'it expires, or until flyball resume. TARGET is --everything, or one or more of --agent, --user, --session, --tool, --key and\n' +
      '--namespace, which must all match. Without --control, it applies to every flyball run, serve and mcp of this user on this machine.\n' +
      'At a hub, it applies in every cluster. See docs/guides/stops-and-runaways.md.',
    examples: [
      ['flyball stop --agent claude --reason "it loops"', 'until it is resumed'],
      ['flyball stop --tool send_email --for 30m', 'agents continue without this tool'],
      ['flyball stop --everything --control http://127.0.0.1:15592', 'on all sidecars of a control plane'],
    ],
    table: { ...TARGET_FLAGS, ...END_FLAGS, ...CONTROL },
  },
  kubectl: {
    usage: ['stop TARGET [-n NAMESPACE | -A] [--for DURATION | --until TIME] [--reason TEXT]'],
    description:
      'Within a second after the operator receives the stop, open responses are aborted, and held and new calls are denied with the reason.\n' +
      'TARGET is --everything, or one or more of --agent, --user, --session, --tool, --key and -n. Requires the admin role in the\n' +
      'namespace; -A and --everything require cluster-wide permissions. Waits up to 3 s for the sidecars, and names the pods\n' +
      'that have not confirmed the stop. See docs/guides/stops-and-runaways.md.',
    examples: [
      ['kubectl flyball stop --agent researcher -n team-a --reason "it loops"', 'until it is resumed'],
      [
        'kubectl flyball stop --tool send_email -A --for 30m',
        'agents in all namespaces continue without this tool',
      ],
    ],
    table: { ...CLUSTER_TARGET_FLAGS, ...END_FLAGS },
    lastFlags: END_FLAGS,
  },
  positionals: NO_TARGET_ARGUMENT,
  run: async ({ settings, terminal, program }, at) => {
    checkTyping(settings);
    // `flyball` and `kubectl flyball` validate flags in a different order.
    if (at.kind !== 'cluster') readTarget(settings);
    // Only here, because `resume` must still lift a stop that an earlier version accepted.
    const unknown = findUnknownAction(settings.tool ?? '');
    if (unknown !== undefined) throw new Problem('INVALID', `--tool: ${unknown}`);
    const end = readEnd(settings, Date.now());
    const { target, by } = await readSubject(settings, at);
    return at.withAdmin(
      () => machineStops(terminal),
      async (admin) => {
        const action: StopAction = { target, ...end, kind: 'stop', by, atMs: Date.now() };
        const result = await applyStop(admin, action, terminal);
        terminal.out(
          `${describeStop(action)}\n${describeReach(result, at)} To undo it: ${toResume(target, program, at)}\n`,
        );
        if (result.reach !== undefined) terminal.err(toReachWarnings(result.reach));
        if (result.unmatched) terminal.err(describeUnmatched(at));
        return isConfirmed(result) ? EXIT.ok : EXIT.problems;
      },
      namespaceOfStop({ target, by }),
    );
  },
});

export const resume = adminCommand({
  name: 'resume',
  summary: 'lift a stop',
  group: 'intervene',
  exitCodes: { 1: 'no matching stop was found' },
  flyball: {
    usage: ['resume TARGET [--control URL]'],
    description:
      'Lifts only the stop that was created with the same TARGET: after resume --everything, an agent that was stopped by\n' +
      'name remains stopped. Exits with 1 if no stop matches. To lift a stop defined in a policy, edit the policy.\n' +
      'If a flyball run, serve or control enforces the stop, its confirmation code is read from standard input.',
    examples: [['flyball resume --agent claude', 'allow its calls again']],
    table: { ...TARGET_FLAGS, ...CONTROL },
  },
  kubectl: {
    usage: ['resume TARGET [-n NAMESPACE | -A]'],
    description:
      'Lifts only the stop that was created with the same TARGET. Exits with 1 if no stop matches. To lift a stop defined in a\n' +
      'policy, edit the policy. A stop created with cluster-wide permissions can be lifted only with cluster-wide permissions.',
    examples: [['kubectl flyball resume --agent researcher -n team-a', 'allow its calls again']],
    table: CLUSTER_TARGET_FLAGS,
  },
  positionals: NO_TARGET_ARGUMENT,
  run: async ({ settings, terminal, program }, at) => {
    const { target: named, by } = await readSubject(settings, at);
    return at.withAdmin(
      () => machineStops(terminal),
      async (admin) => {
        const atMs = Date.now();
        const target = await findTarget(named, admin, at);
        const action: StopAction = {
          kind: 'resume',
          target,
          by,
          atMs,
          untilMs: Number.POSITIVE_INFINITY,
          reason: '',
        };
        const isLifted = (await applyStop(admin, action, terminal)).outcome === 'done';
        const remaining = activeAt(await admin.stops(), atMs);
        if (isLifted) terminal.out(`lifted the stop on ${describeTarget(named)}\n`);
        else if (!hasEffect(remaining, { ...action, origin: 'hub' }))
          terminal.err(
            `no stop on ${describeTarget(target)} found ${placeOf(at)}; to lift a stop defined in a policy, edit the policy\n`,
          );
        for (const other of remaining.map((each) => toShown(each, at))) {
          const hint = other.origin === 'hub' ? 'resume it at the hub' : toResume(other.target, program, at);
          terminal.err(`${describeStop(other)}; to lift that stop: ${hint}\n`);
        }
        return isLifted ? EXIT.ok : EXIT.problems;
      },
      namespaceOfStop({ target: named, by }),
    );
  },
});

export const stops = adminCommand({
  name: 'stops',
  summary: 'list active stops, or the history of stops and resumes',
  group: 'intervene',
  flyball: {
    usage: ['stops [--history] [--json] [--control URL]'],
    description:
      'Lists the stops created by flyball stop. Stops defined by a policy are in its `stops` field.',
    examples: [['flyball stops --history', 'every stop and resume, newest last']],
    table: { ...LIST_FLAGS, ...CONTROL },
  },
  kubectl: {
    usage: ['stops [-n NAMESPACE | -A] [--history] [--json]'],
    description:
      'Lists the stops created by commands, in all namespaces that you can access, and the pods that have not confirmed them.\n' +
      'Stops defined by a policy are in its `stops` field.',
    examples: [['kubectl flyball stops --history', 'every stop and resume, newest last']],
    table: { ...NARROWING_FLAGS, ...LIST_FLAGS },
  },
  positionals: { max: 0, hint: (_, { program }) => `To stop an agent: ${program} stop` },
  run: async ({ settings, terminal }, at) => {
    const { history, json } = settings;
    return at.withAdmin(
      () => machineStops(terminal),
      async (admin) => {
        const listed: readonly ListedStop[] = history
          ? (await admin.stopHistory()).map((stop) => ({ stop }))
          : await listActive(admin, namespaceOf(settings));
        const lines = json
          ? listed.map(({ stop, reach }) => JSON.stringify({ ...toActionData(stop), reach }))
          : toTable(
              listed.map((each) => ({ ...each, stop: toShown(each.stop, at) })),
              terminal,
            );
        if (listed.length > 0) terminal.out(`${lines.join('\n')}\n`);
        else
          terminal.err(
            `no ${history ? 'stops' : 'active stops'} found ${placeOf(at)}; stops in policies are not listed\n`,
          );
        if (!history) terminal.err(listed.map(toListWarnings).join(''));
        return EXIT.ok;
      },
      namespaceOf(settings),
    );
  },
});

/**
 * Applies a stop or a resume. The outcome is `unchanged` if a resume found nothing to lift.
 *
 * @throws Problem on failure.
 */
export async function applyStop(
  admin: StopAdmin,
  action: StopAction,
  { err }: Pick<Terminal, 'err'>,
): Promise<StopResult> {
  const result = await admin.stop(action);
  if (result.outcome === 'full')
    throw new Problem(
      'EXHAUSTED',
      `the maximum of ${MAX_STOPS} active stops has been reached: lift some, or use a glob to cover several targets`,
    );
  if (result.unsaved)
    err(
      'warning: etcd is full, so the stop exists only on this replica, which sends it to all sidecars. Until etcd has free space, keep this replica running and send further stops to it\n',
    );
  if (result.unconfirmed?.length) err(describeUnconfirmed(result.unconfirmed, action));
  return result;
}

/** The web UI adds the namespace to a target. On one machine, a person does not have to type `default`. */
async function findTarget(named: StopTarget, admin: StopAdmin, { kind }: Target): Promise<StopTarget> {
  const active = kind === 'machine' ? activeAt(await admin.stops(), Date.now()) : [];
  const found =
    active.find(({ target }) => isSameTarget(target, named)) ??
    active.find((stop) => isSameTarget(withoutDefaultNamespace(stop).target, named));
  return found?.target ?? named;
}

function toShown(stop: StopAction, { kind }: Target): StopAction {
  return kind === 'machine' ? withoutDefaultNamespace(stop) : stop;
}

/** Also true for a stop that matches no running agent, because people stop agents in advance. */
function isConfirmed({ reach, unconfirmed = [] }: StopResult): boolean {
  return unconfirmed.length === 0 && (reach === undefined || reach.missed.length === 0);
}

function describeReach(result: StopResult, { kind }: Target): string {
  const { reach, unconfirmed } = result;
  if (reach !== undefined && reach.total > 0)
    return `The stop reached ${reachInWords(reach)}${isConfirmed(result) ? '' : ', and stays in force'}.`;
  if (kind === 'machine')
    return 'This applies to every flyball run, serve and mcp of this user on this machine.';
  if (unconfirmed === undefined)
    return 'This applies to every sidecar that is connected to the control plane.';
  return isConfirmed(result)
    ? 'This applies to every cluster of the hub.'
    : 'The stop stays in force, but not every cluster has confirmed it.';
}

async function listActive(admin: StopAdmin, namespace: string | undefined): Promise<readonly ListedStop[]> {
  const measured = await admin.stopReach?.(namespace);
  return measured ?? activeAt(await admin.stops(), Date.now()).map((stop) => ({ stop }));
}

function describeUnmatched({ kind, control }: Target): string {
  const agents = kind === 'machine' ? 'agent of a running flyball run, serve or mcp' : 'running agent';
  const top = control === undefined ? 'flyball top' : `flyball top --control ${control.origin}`;
  const list = kind === 'cluster' ? 'kubectl flyball agents -A' : top;
  return `warning: this stop matches no ${agents}; it will apply to matching agents that start later\nhint: to check the name, run: ${list}\n`;
}

/**
 * Reads the target from the flags, and identifies the acting user. In a cluster, the namespace defaults to the current
 * context's.
 */
async function readSubject(
  flags: SettingsOf<typeof TARGET_FLAGS> & { readonly allNamespaces?: boolean },
  at: Target,
): Promise<Pick<StopAction, 'target' | 'by'>> {
  const named = readTarget(flags);
  const isPlaced = flags.everything || flags.allNamespaces || named.namespace !== undefined;
  const [namespace, by] = await Promise.all([isPlaced ? undefined : at.namespace(), at.user()]);
  return { target: namespace === undefined ? named : { ...named, namespace }, by };
}

/** Returns the command line that lifts the stop on a target. */
function toResume(target: StopTarget, program: string, { kind, control }: Target): string {
  const isEverywhere = kind === 'cluster' && target.namespace === undefined && Object.keys(target).length > 0;
  const place = control === undefined ? '' : ` --control ${control.origin}`;
  return `${program} resume ${targetAsFlags(target)}${isEverywhere ? ' -A' : place}`;
}

function placeOf({ kind }: Target): string {
  return kind === 'machine'
    ? 'on this machine (for a control plane, use --control URL)'
    : 'in the control plane';
}

function toTable(listed: readonly ListedStop[], terminal: Terminal): string[] {
  const hasReach = listed.some(({ reach }) => reach !== undefined);
  const head = ['at', 'by', 'act', 'target', 'until', ...(hasReach ? ['reached'] : []), 'reason'];
  const rows = listed.map((each) => [
    ...toCells(each.stop),
    ...(hasReach ? [toReachCell(each)] : []),
    each.stop.reason,
  ]);
  return tableLines({ head, words: head.length }, rows, outStyle(terminal));
}

function toCells({ atMs, by, kind, target, untilMs, recoveredAtMs }: StopAction): string[] {
  const until = Number.isFinite(untilMs) ? toLocalEnd(untilMs) : '-';
  const act = recoveredAtMs === undefined ? kind : `${kind} (recovered ${toLocalTime(recoveredAtMs)})`;
  return [toLocalTime(atMs), by, act, describeTarget(target), until];
}
