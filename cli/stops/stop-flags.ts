// The flags that set the target and expiry of a stop, and their validation.

import { MAX_ID_LENGTH } from '../../core/call/call.ts';
import { findOddity, toBareText } from '../../core/common/plain-text.ts';
import { parseTimestamp } from '../../core/common/timestamp.ts';
import { MAX_REASON_LENGTH, type Stop, type StopTarget, TARGET_PARTS } from '../../core/policy/stop-rule.ts';
import { RUNAWAY_ID } from '../../core/runaways/quarantine.ts';
import { parseKeyGlobs } from '../../core/stops/key-globs.ts';
import { NAME, name, pairs } from '../../lib/runtime/name-parsers.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, duration, string } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import type { Positionals } from '../command/command.ts';
import { userName } from '../command/user-name.ts';

const YEAR_MS = 366 * 24 * 3_600_000;

export const TARGET_FLAGS = {
  agent: {
    flag: '--agent',
    parser: string('GLOB'),
    doc: 'The agent name. For `flyball run -- ./coder.py`, the name is coder.',
  },
  user: { flag: '--user', parser: userName('GLOB'), doc: 'The user, verified or client-supplied.' },
  session: { flag: '--session', parser: string('GLOB'), doc: 'The session, as `flyball explain` shows it.' },
  tool: {
    flag: '--tool',
    parser: string('GLOB'),
    doc: 'Only calls to this tool, wherever it runs, or with an action such as action:Push.',
  },
  key: {
    flag: '--key',
    parser: pairs('PART=GLOB', 'label:team=research'),
    doc: 'Calls with this value of label:NAME, claim:NAME or tag:NAME. Repeatable.',
  },
  runaway: {
    flag: '--runaway',
    parser: string('ID'),
    doc: 'A runaway conversation or group of subagents, by the id that Flyball reported.',
  },
  namespace: { flag: '--namespace', short: '-n', parser: string('GLOB'), doc: 'The namespace.' },
  everything: {
    flag: '--everything',
    parser: boolean(),
    default: 'false',
    doc: 'Every call of every agent.',
  },
} as const;

export const END_FLAGS = {
  for: {
    flag: '--for',
    parser: duration(1_000, YEAR_MS),
    doc: 'Lift the stop automatically after this duration, such as 30m.',
  },
  until: {
    flag: '--until',
    parser: string('TIME'),
    doc: 'Lift the stop at this time, such as 2027-01-31T18:00:00Z.',
  },
  reason: {
    flag: '--reason',
    parser: string('TEXT'),
    doc: `Sent to the agent and recorded in the history; at most ${MAX_REASON_LENGTH} characters.`,
  },
} as const;

/** Rejects positional arguments, because a target is specified with flags. */
export const NO_TARGET_ARGUMENT: Positionals<typeof TARGET_FLAGS> = {
  max: 0,
  hint: (word, { settings }) =>
    settings.agent === undefined && !settings.everything
      ? `To target an agent, use --agent ${word}`
      : 'Quote values that contain spaces or *',
};

/**
 * Parses the target of a stop.
 *
 * @throws Problem (INVALID) unless the flags specify a valid target.
 */
export function readTarget(flags: SettingsOf<typeof TARGET_FLAGS>): StopTarget {
  const named = TARGET_PARTS.filter((part) => flags[part] !== undefined);
  if (flags.everything && named.length > 0)
    throw new Problem('INVALID', `--everything cannot be combined with --${named[0]}`);
  if (!flags.everything && named.length === 0)
    throw new Problem(
      'INVALID',
      'missing target: specify --agent, --user, --session, --tool, --key, --namespace or --everything',
    );
  const texts = named.map((part) => [
    part,
    part === 'key' ? readKey(flags.key) : readGlob(part, flags[part]),
  ]);
  return Object.fromEntries(texts);
}

/** Sorts the key parts, so that flag order does not affect the identity of a stop. */
function readKey(globs: Iterable<readonly [string, string]> = []): string {
  const given = Array.from(globs, (pair) => pair.join('='));
  const key = given.toSorted().join();
  if (parseKeyGlobs(key) === undefined || key.length > MAX_ID_LENGTH)
    throw new Problem(
      'INVALID',
      `invalid --key "${given}": must be label:NAME=GLOB, claim:NAME=GLOB or tag:NAME=GLOB (lowercase for tags), and at most ${MAX_ID_LENGTH} characters; use ? to match a comma in GLOB`,
    );
  return key;
}

/**
 * Checks the flags for pasted typographic characters, which would make the stop match nothing. User and session names
 * are exempt, because they may contain any character. Only new stops are checked, so that stops created by earlier
 * versions can still be lifted.
 *
 * @throws Problem (INVALID) if a flag contains such a character.
 */
export function checkTyping(flags: SettingsOf<typeof TARGET_FLAGS>): void {
  for (const part of ['namespace', 'agent', 'tool'] as const) {
    const glob = flags[part] ?? '';
    const oddity = findOddity(glob);
    if (oddity !== undefined)
      throw new Problem('INVALID', `--${part} contains ${oddity.what}: use "${toBareText(glob)}"`);
  }
}

/**
 * Parses a glob, and rejects it if it cannot match what the user meant. The values of a repeated flag arrive joined by
 * commas.
 */
function readGlob(part: string, glob = ''): string {
  if (glob.length > MAX_ID_LENGTH)
    throw new Problem('INVALID', `--${part} must be at most ${MAX_ID_LENGTH} characters`);
  if (glob.includes(','))
    throw new Problem(
      'INVALID',
      `invalid --${part} "${glob}": must be a single name or glob, not a list; use ? to match a comma in a name`,
    );
  if (part === 'runaway' && !RUNAWAY_ID.test(glob))
    throw new Problem(
      'INVALID',
      `invalid --runaway "${glob}": must be the 8-character id that flyball stops shows`,
    );
  if (part === 'agent' && !NAME.test(glob.replaceAll(/[*?]/g, 'a')))
    throw new Problem('INVALID', `--agent "${glob}" cannot match any agent: ${adviseOnAgent(glob)}`);
  return glob;
}

function adviseOnAgent(glob: string): string {
  // Lists of several namespaces show agents as NAMESPACE/NAME.
  const [, namespace, agent] = /^([a-z0-9-]+)\/([^/]+)$/.exec(glob) ?? [];
  return namespace === undefined
    ? `names consist of ${name().hint}. Run flyball top to list agents`
    : `give the namespace separately, as in --namespace ${namespace} --agent ${agent}`;
}

/**
 * Parses the expiry and reason of a stop.
 *
 * @throws Problem (INVALID) if the expiry is not in the future, or the reason is too long.
 */
export function readEnd(
  flags: SettingsOf<typeof END_FLAGS>,
  wallMs: number,
): Pick<Stop, 'untilMs' | 'reason'> {
  const { until, reason = '' } = flags;
  if (reason.length > MAX_REASON_LENGTH)
    throw new Problem(
      'INVALID',
      `--reason must be at most ${MAX_REASON_LENGTH} characters, got ${reason.length}`,
    );
  if (until === undefined) return { untilMs: wallMs + (flags.for ?? Number.POSITIVE_INFINITY), reason };
  if (flags.for !== undefined) throw new Problem('INVALID', '--for cannot be combined with --until');
  const untilMs = parseTimestamp(until);
  if (untilMs === undefined)
    throw new Problem(
      'INVALID',
      `invalid --until "${until}": must be a time with a time zone, such as 2027-01-31T18:00:00Z; or use --for`,
    );
  if (untilMs <= wallMs) throw new Problem('INVALID', `invalid --until "${until}": must be in the future`);
  return { untilMs, reason };
}
