// `flyball audit list|verify`: shows who changed which policy when, and verifies that the record is intact.

import { createClock } from '../../lib/runtime/clock.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, string } from '../../lib/runtime/setting-parsers.ts';
import { readTextFile } from '../../lib/runtime/text-file.ts';
import { entriesOf, readAuditLog, verifyAuditLog } from '../../operator/registry/audit-log.ts';
import type { AuditEntry, PolicyChange } from '../../operator/registry/registry-layout.ts';
import { ETCD_SETTINGS, toEtcdAddress } from '../../operator/store/etcd-settings.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { tableLines } from '../terminal/table.ts';

const TABLE = {
  ...ETCD_SETTINGS,
  from: {
    flag: '--from',
    parser: string('FILE'),
    doc: 'Read an export from `flyball audit list --json` instead of etcd.',
  },
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'list: print the record as stored, for use as an export.',
  },
} as const;

/** Lists or verifies the audit record of the policy registry. */
export const audit: Command<typeof TABLE> = reportingProblems({
  name: 'audit',
  summary: 'list policy changes, or verify that the audit record is intact',
  group: 'observe',
  exitCodes: { 1: 'verify: the audit record is corrupt or empty' },
  usage: ['audit list (--etcd URL | --from FILE) [--json]', 'audit verify (--etcd URL | --from FILE)'],
  description:
    'Each policy change in etcd is an entry: author, time, and the policies that were added, changed or deleted. Each entry\n' +
    'contains the digest of the previous one. `verify` checks this chain, and exits with 1 at the first entry or\n' +
    'policy that was edited, removed or moved. For what this proves, see docs/kubernetes/access.md#audit-record.',
  examples: [
    ['flyball audit list --etcd http://127.0.0.1:2379', 'list changes, oldest first'],
    ['flyball audit list --etcd http://127.0.0.1:2379 --json > audit.jsonl', 'export the record'],
    ['flyball audit verify --from audit.jsonl', 'verify without etcd'],
  ],
  table: TABLE,
  run: async (invocation) => {
    const verb = readAuditVerb(invocation.words);
    return showRecord(verb, invocation, await readLines(invocation.settings));
  },
});

/**
 * Parses the subcommand.
 *
 * @throws Problem (INVALID) unless the arguments are exactly one valid subcommand.
 */
export function readAuditVerb([verb, more]: readonly string[]): 'list' | 'verify' {
  if ((verb === 'list' || verb === 'verify') && more === undefined) return verb;
  throw new Problem('INVALID', 'missing subcommand: use audit list or audit verify');
}

/** The settings that `flyball audit` and `kubectl flyball audit` have in common. */
export const RECORD_SETTINGS = { from: TABLE.from, json: TABLE.json } as const;

type Audit = Pick<Invocation<typeof RECORD_SETTINGS>, 'settings' | 'terminal'>;

/** Prints the record, or the result of verifying it. Returns the exit code. */
export function showRecord(verb: 'list' | 'verify', audit: Audit, lines: readonly string[]): number {
  return verb === 'list' ? list(audit, lines) : verify(audit, lines);
}

async function readLines(settings: Invocation<typeof TABLE>['settings']): Promise<readonly string[]> {
  const address = toEtcdAddress(settings);
  if (settings.from !== undefined) return readExport(settings.from);
  if (address === undefined) {
    throw new Problem(
      'INVALID',
      'missing audit record source: pass --etcd URL, or --from FILE for an export',
    );
  }
  // Loaded lazily: this program also runs the sidecar, and the etcd client uses more memory than a whole sidecar.
  const { createEtcdStore } = await import('../../operator/store/etcd-store.ts');
  const store = createEtcdStore({ address, clock: createClock() });
  try {
    return await readAuditLog(store);
  } finally {
    await store.close();
  }
}

/**
 * Reads the lines of an exported audit record.
 *
 * @throws Problem (INVALID) if the file cannot be read.
 */
export async function readExport(file: string): Promise<readonly string[]> {
  try {
    return (await readTextFile(file)).split('\n').filter((line) => line !== '');
  } catch (error) {
    throw new Problem(
      'INVALID',
      `cannot read ${file}: expected a file written by \`audit list --json\``,
      error,
    );
  }
}

function list({ settings, terminal }: Audit, lines: readonly string[]): number {
  const shown = settings.json
    ? lines
    : tableLines(
        { head: ['revision', 'at', 'by', 'what', 'policy'], words: 5 },
        entriesOf(lines).flatMap(rowsOf),
        outStyle(terminal),
      );
  terminal.out(shown.map((line) => `${line}\n`).join(''));
  return EXIT.ok;
}

function rowsOf({ revision, at, by, changes, gap }: AuditEntry): string[][] {
  if (gap !== undefined) return [[String(revision), at, by, 'restored', `gap since ${gap.since}`]];
  const what = changes.map((change) => [change.by ?? by, verbOf(change), change.policy]);
  const rows = what.length === 0 ? [[by, revision === 1 ? 'no policies' : 'no change', '']] : what;
  return rows.map((cells) => [String(revision), at, ...cells]);
}

function verbOf({ from, to }: PolicyChange): string {
  if (from === undefined) return 'added';
  return to === undefined ? 'deleted' : 'changed';
}

function verify({ terminal }: Audit, lines: readonly string[]): number {
  const verdict = verifyAuditLog(lines);
  switch (verdict.kind) {
    case 'empty':
      terminal.out(
        'the audit record is empty: no policies have been published yet, or all entries were deleted\n',
      );
      return EXIT.problems;
    case 'broken':
      terminal.out(`broken: ${verdict.problem}\n`);
      return EXIT.problems;
    case 'unbroken': {
      const gaps = entriesOf(lines).flatMap(describeGap);
      const whole =
        gaps.length === 0
          ? 'unbroken'
          : `with ${gaps.length} ${gaps.length === 1 ? 'gap' : 'gaps'}, otherwise intact`;
      terminal.out(
        `${whole}: ${verdict.entries} ${verdict.entries === 1 ? 'entry' : 'entries'}; the latest digest is ${verdict.newest}\n${gaps.join('')}`,
      );
      return EXIT.ok;
    }
  }
}

function describeGap({ revision, at, by, gap }: AuditEntry): string[] {
  if (gap === undefined) return [];
  const line = `gap at entry ${revision}: ${by} restored a backup, and changes from ${gap.since} to ${at} are not recorded; ${gap.spentPercent}% of each budget was counted as spent`;
  return [`${toPrintable(line, 1_024)}\n`];
}
