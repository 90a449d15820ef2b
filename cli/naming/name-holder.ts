// Finds what has the name of an interpreter, and so keeps its script from getting a name of its own.

import { statSync } from 'node:fs';
import { getView } from '../../admin/view-client.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import { namesAgent, stopsAgent } from '../../core/policy/named-agent.ts';
import { activeAt, parseActions, type StopAction } from '../../core/stop/stop-act.ts';
import { replay, StopFile } from '../../sidecar/stops/stop-file.ts';
import { listAgentUse } from '../../sidecar/usage-store/agent-use.ts';
import type { HistorySource } from '../history/history-source.ts';
import { createPolicyDirectory } from '../policy/policy-directory.ts';
import { readFiles } from '../policy/policy-files.ts';
import { createProcessParser } from '../policy-process/process-parser.ts';
import { isRecorded, type NameChange } from './name-change.ts';

/** `rule`: something that the user must edit, such as `the policy default/team`. `unknown`: it cannot be found out. */
export type NameHolder =
  | { readonly kind: 'rule'; readonly what: string }
  | { readonly kind: 'use' }
  | { readonly kind: 'unknown' };

/** Where a sidecar of this process would look. */
export type NamePlaces = {
  readonly policies: readonly string[];
  readonly stopFolder: string | undefined;
  readonly useFolder: string | undefined;
};

/** Every field that `namesAgent` reads is below one of these. Other files are not parsed twice. */
const NAMING_FIELDS = /agents["']?\s*:|stops|when|selector/;

const A_STOP: NameHolder = { kind: 'rule', what: 'a stop (see flyball stops)' };

/** Rejects if a place cannot be read. */
export async function findOwnHolder(places: NamePlaces, change: NameChange): Promise<NameHolder | undefined> {
  const { policies, stopFolder, useFolder } = places;
  // A stop file that cannot be read stops nobody.
  const actions = stopFolder === undefined ? [] : await new StopFile(stopFolder).read().catch(() => []);
  const stops = replay(actions);
  const isOldStopped = isStopped(stops, change.from);
  const hasOwnName = useFolder !== undefined && isRecorded(useFolder, change, 'named');
  // The old name would end the script's stop.
  if (hasOwnName && !isOldStopped && isStopped(stops, change.to)) return undefined;
  const policy = await findPolicy(policies, change.from);
  if (policy !== undefined) return policy;
  if (isOldStopped) return A_STOP;
  if (useFolder === undefined || hasOwnName) return undefined;
  const { folderHistory } = await loadHistory();
  const isUsed =
    listAgentUse(useFolder, change.from).length > 0 ||
    (await hasCalls(folderHistory(useFolder), change.from));
  return isUsed ? { kind: 'use' } : undefined;
}

/** Asks the `flyball serve` at this address. Rejects if it has no history. */
export async function findJoinedHolder(base: URL, { from, to }: NameChange): Promise<NameHolder | undefined> {
  const [old, wanted, stops] = await Promise.all([
    getView(new URL(`/@${from}`, base), '/v1/about'),
    getView(new URL(`/@${to}`, base), '/v1/about'),
    getView(base, '/v1/stops'),
  ]);
  if (old.kind === 'rejected' && old.status === 401) return undefined;
  if (wanted.kind === 'rejected') return { kind: 'rule', what: '--agents of flyball serve' };
  const isNamed = old.kind === 'answered' ? mapOf(old.body).isNamedByPolicy : undefined;
  if (isNamed === undefined || stops.kind !== 'answered') return { kind: 'unknown' };
  const { sidecarHistory } = await loadHistory();
  const [actions, history] = [parseActions(stops.body), sidecarHistory(base)];
  if (isStopped(actions, from)) return A_STOP;
  if (isStopped(actions, to) && (await hasCalls(history, to))) return undefined;
  if (isNamed) return { kind: 'rule', what: 'a policy of flyball serve' };
  return (await hasCalls(history, from)) && !(await hasCalls(history, to)) ? { kind: 'use' } : undefined;
}

async function findPolicy(paths: readonly string[], agent: string): Promise<NameHolder | undefined> {
  // A pipe can be read only once, and the sidecar needs it.
  if (paths.map((path) => statSync(path)).some((found) => !found.isFile() && !found.isDirectory()))
    return { kind: 'unknown' };
  const { files } = await readFiles(paths);
  if (!files.some(({ text }) => NAMING_FIELDS.test(text))) return undefined;
  const load = await createPolicyDirectory(paths, createProcessParser()).load();
  if (load.kind === 'broken') return { kind: 'unknown' };
  const policy = load.policies.find((each) => namesAgent(each, agent));
  return policy && { kind: 'rule', what: `the policy ${policyLabel(policy)}` };
}

function isStopped(stops: readonly StopAction[], agent: string): boolean {
  return activeAt(stops, Date.now()).some(({ target }) => stopsAgent(target, agent));
}

/** Loaded late: only the first run of a script and a joined run read the history. */
const loadHistory = () => import('../history/history-source.ts');

async function hasCalls(history: HistorySource, agent: string): Promise<boolean> {
  const rows = await history.query({ fromMs: 0, toMs: Date.now() + 1, by: [], where: { agent: [agent] } });
  return rows.length > 0;
}
