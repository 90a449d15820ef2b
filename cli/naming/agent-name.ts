// Chooses the name of the agent of `flyball run`: that of its script, unless something has that of its interpreter.

import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { toShellWord } from '../command/shell-word.ts';
import { NO_STATE, userStateFolder } from '../command/state-folder.ts';
import { probeStateFolder } from '../serve/state-probe.ts';
import { type NameChange, recordChange } from './name-change.ts';
import { findJoinedHolder, findOwnHolder, type NameHolder } from './name-holder.ts';
import { commandName, scriptName } from './script-name.ts';

type NamingSettings = Pick<SidecarSettings, 'agent' | 'policies' | 'control' | 'state'> & {
  readonly join: URL | undefined;
};

export type ChosenName =
  /** `note`: one line if the old name stays, else ''. */
  | { readonly kind: 'chosen'; readonly agent: string; readonly note: string }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

/** Never rejects: where it cannot find out who has the old name, that name stays. */
export async function chooseAgentName(
  words: readonly string[],
  settings: NamingSettings,
  env: NodeJS.ProcessEnv,
): Promise<ChosenName> {
  const from = settings.agent ?? commandName(words[0] ?? '');
  const to = settings.agent ?? scriptName(words) ?? from;
  // No earlier version could join a team server.
  if (from === to || settings.join?.protocol === 'https:') return { kind: 'chosen', agent: to, note: '' };
  const change = { from, to };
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
    // Then no use can be saved there either, which the sidecar reports.
  }
  return { kind: 'chosen', agent: to, note: '' };
}

async function findHolder(
  change: NameChange,
  { join, control, policies = [] }: NamingSettings,
  folders: { readonly stopFolder: string | undefined; readonly useFolder: string | undefined },
): Promise<NameHolder | undefined> {
  if (join !== undefined) return findJoinedHolder(join, change);
  // A sidecar must start without a replica, so the name cannot depend on what a replica has.
  return control === undefined ? findOwnHolder({ policies, ...folders }, change) : { kind: 'unknown' };
}

function describeSaved(
  { from, to }: NameChange,
  holder: NameHolder,
  { join, state }: NamingSettings,
): string {
  const start = `flyball: this agent stays "${from}", because`;
  const goal = `To call it "${to}" without losing what was spent,`;
  if (holder.kind === 'unknown')
    return `${start} policies or budgets that cannot be looked at may have that name. ${goal} add --agent ${to} when its budgets begin a new period\n`;
  const command = `flyball rename ${from} ${to}`;
  const own = state === undefined ? command : `${command} --state ${toShellWord(state)}`;
  const rename = join === undefined ? own : `${command} --state DIR while flyball serve is stopped`;
  const steps = [
    ...(holder.kind === 'rule' ? [`add "${to}" there`] : []),
    ...(holder.kind === 'rule' || join !== undefined ? [`give --agent ${to}`] : []),
    ...(state === NO_STATE ? [] : [`run: ${rename}`]),
  ];
  const cause = holder.kind === 'rule' ? holder.what : 'its saved use';
  return `${start} ${cause} has that name. ${goal} ${steps.join(', ')}\n`;
}
