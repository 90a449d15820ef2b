// Finds processes by their environment on macOS, where `ps -E` prints it after the arguments. It prints none for
// Apple's restricted programs, such as sh, or for a process that has set its title, such as npm: the title is padded with
// NUL bytes, and ps stops at the first two. Such a process is recognized by its parent or its process group instead.

import { spawnSync } from 'node:child_process';

type Row = readonly [pid: number, text: string];
type Lineage = { readonly pid: number; readonly parent: number; readonly group: number };

const PS_LIMITS = { timeout: 2_000, maxBuffer: 64 * 2 ** 20 } as const;

/** The parent of every orphan. */
const LAUNCHD = 1;

/** Lists the user's processes that have, or probably inherited, one of these `NAME=VALUE` entries. Throws without ps. */
export function scanWithPs(
  entries: readonly string[],
  env: NodeJS.ProcessEnv,
): readonly { readonly pid: number; readonly name: string }[] {
  if (entries.length === 0) return [];
  const ps = (...options: readonly string[]): readonly Row[] => {
    const { stdout } = spawnSync('ps', options, { env, encoding: 'utf8', ...PS_LIMITS });
    return [...stdout.matchAll(/^ *(\d+) (.*)$/gm)].map(([, pid, text = '']) => [Number(pid), text.trim()]);
  };
  const commands = ps('-xEww', '-o', 'pid=', '-o', 'command=');
  const select = (matches: (text: string) => boolean): ReadonlySet<number> =>
    new Set(commands.filter(([, text]) => matches(text)).map(([pid]) => pid));
  const known = select((text) => entries.some((entry) => `${text} `.includes(` ${entry} `)));
  const hidden = select((text) => !/ [A-Z_]\w*=/.test(text));
  const table = ps('-x', '-o', 'pid=', '-o', 'ppid=', '-o', 'pgid=', '-o', 'state=').flatMap(parseLineage);
  const pids = new Set([...known, ...findRelatives(table, known, hidden)]);
  if (pids.size === 0) return [];
  return ps('-o', 'pid=', '-o', 'ucomm=', '-p', [...pids].join(',')).map(([pid, name]) => ({ pid, name }));
}

/** Returns nothing for a zombie. */
function parseLineage([pid, text]: Row): readonly Lineage[] {
  const [, parent, group] = /^(\d+) +(\d+) +[^Z ]/.exec(text) ?? [];
  return group === undefined ? [] : [{ pid, parent: Number(parent), group: Number(group) }];
}

/**
 * Returns the `known` processes and the `hidden` ones that the run must have started. The run's own process group may
 * also contain its pipeline, or the calling script and its other jobs. So only orphans count there, and only if the run
 * leads the group.
 */
function findRelatives(
  table: readonly Lineage[],
  known: ReadonlySet<number>,
  hidden: ReadonlySet<number>,
): readonly number[] {
  const ownGroup = table.find(({ pid }) => pid === process.pid)?.group;
  const candidates = table.filter(({ pid }) => hidden.has(pid) && pid !== process.pid);
  const found = new Set([
    ...table.filter(({ pid }) => known.has(pid)),
    ...candidates.filter(({ parent, group }) => parent === LAUNCHD && group === process.pid),
  ]);
  // The iteration also visits the members that it adds.
  for (const { pid, group } of found) {
    for (const each of candidates)
      if (each.parent === pid || (each.group === group && group !== ownGroup)) found.add(each);
  }
  return [...found].map(({ pid }) => pid);
}
