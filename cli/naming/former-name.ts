// Earlier versions named an agent after its interpreter. That name is kept as long as a policy, a stop or saved usage
// refers to it.

import { statSync } from 'node:fs';
import { mapOf } from '../../core/common/plain-value.ts';
import { policyLabel, policyName } from '../../core/denial/denial.ts';
import { namesAgent, stopsAgent } from '../../core/policy/named-agent.ts';
import { activeAt, parseActions, type StopAction } from '../../core/stops/stop-action.ts';
import { getView } from '../../lib/admin/view-client.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { NO_STATE } from '../../sidecar/state/open-state.ts';
import { listAgentUsage } from '../../sidecar/state/usage/agent-usage.ts';
import { replay, StopFile } from '../../sidecar/steps/stops/stop-file.ts';
import { toShellWord } from '../command/shell-word.ts';
import { userStateFolder } from '../command/state-folder.ts';
import type { HistorySource } from '../history/history-source.ts';
import { probeStateFolder } from '../local-sidecar/state-probe.ts';
import { createPolicyDirectory } from '../policy/policy-directory.ts';
import { readFiles } from '../policy/policy-files.ts';
import { createProcessParser } from '../policy-process/process-parser.ts';
import { isRecorded, type NameChange, recordChange } from './name-change.ts';

export type NamingSettings = Pick<SidecarSettings, 'agent' | 'policies' | 'control' | 'state'> & {
  readonly join: URL | undefined;
};

export type ChosenName =
  /** `note` is a one-line explanation if the old name is kept, and otherwise ''. */
  | { readonly kind: 'chosen'; readonly agent: string; readonly note: string }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

/**
 * Something that refers to the old agent name. `rule` is something that the user must edit, such as `the policy
 * default/team`. `unknown` means that the lookup was inconclusive.
 */
type NameHolder =
  | { readonly kind: 'rule'; readonly what: string }
  | { readonly kind: 'use' }
  | { readonly kind: 'unknown' };

/** The policy and state locations that a sidecar in this process would use. */
type NamePlaces = {
  readonly policies: readonly string[];
  readonly stopFolder: string | undefined;
  readonly useFolder: string | undefined;
};

/**
 * Matches the keys under which a policy can name an agent (see `namesAgent`). Files without a match are skipped, to
 * avoid parsing them twice.
 */
const NAMING_FIELDS = /agents["']?\s*:|stops|when|selector/;

const STOP_HOLDER: NameHolder = { kind: 'rule', what: 'a stop (see flyball stops)' };

/** Loaded lazily: only the first run of a script and a joined run read the history. */
const loadHistory = () => import('../history/history-source.ts');

/** Chooses the new name unless the former one is in use. Never rejects: if the check fails, the former name is kept. */
export async function keepNameInUse(
  change: NameChange,
  settings: NamingSettings,
  env: NodeJS.ProcessEnv,
): Promise<ChosenName> {
  const { from, to } = change;
  const isOwn = settings.join === undefined && settings.control === undefined && settings.state !== NO_STATE;
  const useFolder = isOwn ? (settings.state ?? userStateFolder(env)) : undefined;
  const hang = await probeStateFolder(useFolder);
  if (hang !== undefined) return { kind: 'none', problems: [hang] };
  const holder = await findHolder(change, settings, { stopFolder: userStateFolder(env), useFolder }).catch(
    (): NameHolder => ({ kind: 'unknown' }),
  );
  if (holder !== undefined)
    return { kind: 'chosen', agent: from, note: describeSaved(change, holder, settings) };
  try {
    if (useFolder !== undefined) recordChange(useFolder, change, 'named');
  } catch {
    // Saving usage to this folder will fail too, and the sidecar reports that error.
  }
  return { kind: 'chosen', agent: to, note: '' };
}

async function findHolder(
  change: NameChange,
  { join, control, policies = [] }: NamingSettings,
  folders: { readonly stopFolder: string | undefined; readonly useFolder: string | undefined },
): Promise<NameHolder | undefined> {
  if (join !== undefined) return findJoinedHolder(join, change);
  // With a control plane, skip the lookup. A sidecar must be able to start while no replica is available, so its name
  // cannot depend on replica state.
  return control === undefined ? findOwnHolder({ policies, ...folders }, change) : { kind: 'unknown' };
}

function describeSaved(
  { from, to }: NameChange,
  holder: NameHolder,
  { join, state }: NamingSettings,
): string {
  const start = `flyball: this agent is still named "${from}", because`;
  const goal = `To rename it to "${to}" without losing its usage,`;
  if (holder.kind === 'unknown')
    return `${start} policies or budgets that cannot be inspected may refer to that name. ${goal} add --agent ${to} when its budgets begin a new period\n`;
  const command = `flyball rename ${from} ${to}`;
  const own = state === undefined ? command : `${command} --state ${toShellWord(state)}`;
  const rename = join === undefined ? own : `${command}, with the --state of flyball serve`;
  const steps = [
    ...(holder.kind === 'rule' ? [`add "${to}" there`] : []),
    ...(holder.kind === 'rule' || join !== undefined ? [`pass --agent ${to}`] : []),
    ...(state === NO_STATE ? [] : [`run: ${rename}`]),
  ];
  const cause = holder.kind === 'rule' ? holder.what : 'its saved usage';
  return `${start} ${cause} refers to that name. ${goal} ${steps.join(', ')}\n`;
}

/** Looks for local references to the old name. Rejects if a location cannot be read. */
async function findOwnHolder(places: NamePlaces, change: NameChange): Promise<NameHolder | undefined> {
  const { policies, stopFolder, useFolder } = places;
  // An unreadable stop file is treated as empty.
  const actions = stopFolder === undefined ? [] : await new StopFile(stopFolder).read().catch(() => []);
  const stops = replay(actions);
  const isOldStopped = isStopped(stops, change.from);
  const hasOwnName = useFolder !== undefined && isRecorded(useFolder, change, 'named');
  // If only the new name is stopped, keep it. Reverting to the old name would let the script escape the stop.
  if (hasOwnName && !isOldStopped && isStopped(stops, change.to)) return undefined;
  const policy = await findPolicy(policies, change.from);
  if (policy !== undefined) return policy;
  if (isOldStopped) return STOP_HOLDER;
  if (useFolder === undefined || hasOwnName) return undefined;
  const { folderHistory } = await loadHistory();
  const isUsed =
    listAgentUsage(useFolder, change.from).length > 0 ||
    (await hasCalls(folderHistory(useFolder), change.from));
  return isUsed ? { kind: 'use' } : undefined;
}

/**
 * Queries the `flyball serve` at this address for references to the old name. Rejects if the server has no usage
 * history.
 */
async function findJoinedHolder(base: URL, { from, to }: NameChange): Promise<NameHolder | undefined> {
  const [old, wanted, stops] = await Promise.all([
    getView(new URL(`/@${from}`, base), '/v1/about'),
    getView(new URL(`/@${to}`, base), '/v1/about'),
    getView(base, '/v1/stops'),
  ]);
  if (old.kind === 'rejected' && old.status === 401) return undefined;
  if (wanted.kind === 'rejected') return { kind: 'rule', what: 'the --agents flag of flyball serve' };
  const isNamed = old.kind === 'answered' ? mapOf(old.body).isNamedByPolicy : undefined;
  if (isNamed === undefined || stops.kind !== 'answered') return { kind: 'unknown' };
  const { sidecarHistory } = await loadHistory();
  const [actions, history] = [parseActions(stops.body), sidecarHistory(base)];
  if (isStopped(actions, from)) return STOP_HOLDER;
  if (isStopped(actions, to) && (await hasCalls(history, to))) return undefined;
  if (isNamed) return { kind: 'rule', what: 'a policy of flyball serve' };
  return (await hasCalls(history, from)) && !(await hasCalls(history, to)) ? { kind: 'use' } : undefined;
}

async function findPolicy(paths: readonly string[], agent: string): Promise<NameHolder | undefined> {
  // Skip pipes: a pipe can be read only once, and the sidecar must read it.
  if (paths.map((path) => statSync(path)).some((found) => !found.isFile() && !found.isDirectory()))
    return { kind: 'unknown' };
  const { files } = await readFiles(paths);
  if (!files.some(({ text }) => NAMING_FIELDS.test(text))) return undefined;
  const load = await createPolicyDirectory(paths, createProcessParser()).load();
  if (load.kind === 'broken') return { kind: 'unknown' };
  const policy = load.policies.find((each) => namesAgent(each, agent));
  return policy && { kind: 'rule', what: `the policy ${policyName(policyLabel(policy))}` };
}

function isStopped(stops: readonly StopAction[], agent: string): boolean {
  return activeAt(stops, Date.now()).some(({ target }) => stopsAgent(target, agent));
}

async function hasCalls(history: HistorySource, agent: string): Promise<boolean> {
  const rows = await history.query({ fromMs: 0, toMs: Date.now() + 1, by: [], where: { agent: [agent] } });
  return rows.length > 0;
}
