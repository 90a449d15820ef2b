// Decides which policy files share their saved usage. In the default state folder, policies with equal names share it
// only if they come from the same file. In a folder that the user has named, the name alone decides.
//
// The table `policy_file` assigns each file of a policy to a project, which becomes part of its rules' ids. The first
// project of a policy is '', so its ids are the same as without projects.

import { existsSync } from 'node:fs';
import { dirname, sep } from 'node:path';
import { hashString } from '../../../core/common/hash-string.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { ruleIdPrefixOf } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { realPathOf } from '../known-folders.ts';
import type { SqliteFile } from '../sqlite-file.ts';

/** How many earlier paths of a project are remembered. A CI runner may use a new one for each job. */
const MAX_PATHS = 20;

/** Always-on policies are the same under any home folder, so this many names count: `.config/flyball/policies`. */
const ALWAYS_ON_DEPTH = 3;

// Parts of the statements that copy the rows whose rule id has the prefix ?1 to the prefix ?2.
const COPIED_NAME = '?2 || substr(rule_id, length(?1) + 1), kind, key';
const IS_COPIED = `rule_id > ?1 AND rule_id < ?1 || '~'`;
const USAGE = 'payer, used, wall_ms, most_allowed, period_end_ms';
const RATE = 'mark, wall_ms, ttl_ms, state';

/** `paths` has every place at which the policy's file has been. */
export type Project = { readonly id: string; readonly paths: readonly string[] };

type FilePolicy = Pick<Policy, 'namespace' | 'name' | 'isAlwaysOn'> & { readonly file: string };

/**
 * Returns the project of a policy. `isNamed` is true if the user has named the state folder.
 * @throws Problem if the file cannot be used.
 */
export function assignProject(
  usage: SqliteFile,
  policy: FilePolicy,
  isNamed: boolean,
  wallMs: number,
): Project {
  const listed = readProjects(usage, policy);
  const known = listed.find(({ paths }) => paths.includes(policy.file));
  if (known !== undefined) return known;
  if (isNamed) return findMoved(listed, policy)[0] ?? { id: '', paths: [policy.file] };
  return usage.inTransaction(() => {
    // Another process may have added a project before this one got the lock.
    const projects = readProjects(usage, policy);
    const [project = createProject(usage, policy, projects), ...alike] = findMoved(projects, policy);
    // Choosing the wrong one must not refill a limit.
    for (const other of alike) raiseUsage(usage, policy, other, project);
    const { id, paths } = project;
    const label = policyLabel(policy);
    usage.run(
      'INSERT OR IGNORE INTO policy_file VALUES (?, ?, ?, ?)',
      label,
      policy.file,
      id,
      Math.floor(wallMs),
    );
    for (const path of paths.slice(MAX_PATHS))
      usage.run('DELETE FROM policy_file WHERE policy = ? AND path = ?', label, path);
    return { id, paths: [policy.file, ...paths] };
  });
}

/**
 * Returns the latest path of each project, by the prefix of its rules' ids.
 * @throws Problem if the file cannot be used.
 */
export function readPolicyFiles(usage: SqliteFile): Map<string, string> {
  const isKnown = usage.run(`SELECT 1 FROM sqlite_schema WHERE name = 'policy_file'`).length > 0;
  const rows = isKnown ? usage.run('SELECT * FROM policy_file ORDER BY added_ms') : [];
  return new Map(
    rows.map(({ policy, path, project }) => {
      const [namespace = '', name = ''] = String(policy).split('/');
      return [
        ruleIdPrefixOf({ namespace: namespace || undefined, name, project: String(project) }),
        String(path),
      ];
    }),
  );
}

/** The projects and their paths, newest first. */
function readProjects(usage: SqliteFile, policy: FilePolicy): Project[] {
  const rows = usage.run(
    'SELECT * FROM policy_file WHERE policy = ? ORDER BY added_ms DESC',
    policyLabel(policy),
  );
  return Array.from(
    Map.groupBy(rows, ({ project }) => String(project)),
    ([id, own]) => ({ id, paths: own.map(({ path }) => String(path)) }),
  );
}

/**
 * Finds the project that has this file under another path. Failing that, the file may be that of a project whose files
 * have all disappeared, because it was moved or restored elsewhere. Returns all that are equally likely, newest first.
 */
function findMoved(projects: readonly Project[], { file, isAlwaysOn }: FilePolicy): Project[] {
  const isSame = (path: string): boolean =>
    realPathOf(path) === realPathOf(file) ||
    (isAlwaysOn === true && commonEndOf(dirname(path), dirname(file)) >= ALWAYS_ON_DEPTH);
  const linked = projects.find(({ paths }) => paths.some(isSame));
  if (linked !== undefined) return [linked];
  const vanished = projects.filter(({ paths }) => !paths.some(existsSync));
  const byLikeness = Map.groupBy(vanished, ({ paths: [path = ''] }) => commonEndOf(path, file));
  return byLikeness.get(Math.max(...byLikeness.keys())) ?? [];
}

/** Raises each bucket of the project `to` to the usage that it has in the project `from`, without the top-ups. */
function raiseUsage(usage: SqliteFile, policy: FilePolicy, from: Project, to: Project): void {
  const prefixes = [from, to].map(({ id }) => ruleIdPrefixOf({ ...policy, project: id }));
  usage.run(
    `INSERT INTO bucket_use SELECT ${COPIED_NAME}, ${USAGE}, NULL, idle_end, set_back FROM bucket_use WHERE ${IS_COPIED}
      ON CONFLICT DO UPDATE SET (${USAGE}, extras, idle_end, set_back) = (${ofExcluded(USAGE)}, NULL, excluded.idle_end,
        excluded.set_back)
      WHERE (excluded.period_end_ms, excluded.used) > (period_end_ms, used)`,
    ...prefixes,
  );
  usage.run(
    `INSERT INTO rate_state SELECT ${COPIED_NAME}, ${RATE} FROM rate_state WHERE ${IS_COPIED}
      ON CONFLICT DO UPDATE SET (${RATE}) = (${ofExcluded(RATE)})
      WHERE ${toFullAt('excluded')} > ${toFullAt('rate_state')}`,
    ...prefixes,
  );
}

/** The time at which the rate in a row of `table` is full again. It is rounded up if that takes several windows. */
function toFullAt(table: string): string {
  const field = (name: string): string => `(${table}.state ->> '$.${name}')`;
  const used = `${field('capacity')} - ${field('level')} + ${field('forgiven')}`;
  return `${table}.wall_ms + ${table}.ttl_ms * min(1, 1.0 * (${used}) / max(1, ${field('limit')}))`;
}

function ofExcluded(columns: string): string {
  return columns.replaceAll(/\w+/g, 'excluded.$&');
}

/** The number of names with which both paths end. */
function commonEndOf(a: string, b: string): number {
  const [these, those] = [a.split(sep).reverse(), b.split(sep).reverse()];
  return [...these, ''].findIndex((name, at) => name !== those[at]);
}

/** Usage that was saved under the policy's name alone may be any project's, so every project starts with it. */
function createProject(usage: SqliteFile, policy: FilePolicy, others: readonly Project[]): Project {
  const id = others.length === 0 ? '' : hashString(policy.file).toString(36);
  const [unassigned, own] = [ruleIdPrefixOf(policy), ruleIdPrefixOf({ ...policy, project: id })];
  const [from, to] = id === '' ? ['bucket_use', 'unassigned_use'] : ['unassigned_use', 'bucket_use'];
  usage.run(
    `INSERT OR IGNORE INTO ${to} SELECT ${COPIED_NAME}, ${USAGE}, extras, idle_end, set_back FROM ${from} WHERE ${IS_COPIED}`,
    unassigned,
    own,
  );
  return { id, paths: [] };
}
