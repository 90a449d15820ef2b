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
    doc: 'Read an export instead of etcd: what `flyball audit list --json` printed.',
  },
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'list: every line of the record as it is stored, which is an export.',
  },
} as const;

/** Lists or verifies the audit record of the policy registry. */
export const audit: Command<typeof TABLE> = reportingProblems({
  name: 'audit',
  summary: 'who changed which policy when, and proof that the record is intact',
  group: 'observe',
  exitCodes: { 1: 'verify: the record is broken or empty' },
  usage: ['audit list (--etcd URL | --from FILE) [--json]', 'audit verify (--etcd URL | --from FILE)'],
  description:
    'Every change of the policies in etcd is an entry: who, when, and which policies were added, changed or deleted. Each entry\n' +
    'has the digest of the one before. `verify` walks this chain and names the first broken link: an entry or a\n' +
    'policy that was edited, taken out or moved. Its exit code is 1 then. What that proves and what not: docs/kubernetes/security.md#audit-record.',
  examples: [
    ['flyball audit list --etcd http://127.0.0.1:2379', 'the changes, newest last'],
    ['flyball audit list --etcd http://127.0.0.1:2379 --json > audit.jsonl', 'an export to keep elsewhere'],
    ['flyball audit verify --from audit.jsonl', 'needs no etcd'],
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
  throw new Problem('INVALID', 'missing subcommand: write audit list or audit verify');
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
      'missing source of the record: give --etcd URL, or --from FILE for an export',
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
    throw new Problem('INVALID', `cannot read ${file}: give a file that \`audit list --json\` wrote`, error);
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
      terminal.out('there is no entry: nothing was published yet, or everything was deleted\n');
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
        `${whole}: ${verdict.entries} ${verdict.entries === 1 ? 'entry' : 'entries'}; the digest of the newest is ${verdict.newest}\n${gaps.join('')}`,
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
