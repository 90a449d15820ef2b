// Checks of the files that a run reads and writes: policies, prices and the state folder.

import { accessSync, constants, existsSync, statfsSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { policyLabel, policyName } from '../../../core/denial/denial.ts';
import { selects } from '../../../core/policy/plan.ts';
import { describeProblem } from '../../../core/policy/problem.ts';
import type { PriceBook } from '../../../core/prices/list/price-book.ts';
import { activeAt } from '../../../core/stops/stop-action.ts';
import { type Problem, toProblem } from '../../../lib/runtime/problem.ts';
import { agentLabels } from '../../../sidecar/settings/agent-labels.ts';
import { NO_STATE } from '../../../sidecar/state/open-state.ts';
import { USAGE_LAYOUT } from '../../../sidecar/state/usage/usage-layout.ts';
import { withUsageFile } from '../../../sidecar/state/usage/usage-list.ts';
import { replay, StopFile } from '../../../sidecar/steps/stops/stop-file.ts';
import { findLoss, STATE_FILES } from '../../accept-loss/state-files.ts';
import { toShellWord } from '../../command/shell-word.ts';
import { stateFolderOf, userStateFolder } from '../../command/state-folder.ts';
import { findMachine, foldersOf } from '../../machine/machine.ts';
import { readPriceBook } from '../../prices/price-book.ts';
import { describeTarget, withoutDefaultNamespace } from '../../stops/stop-words.ts';
import type { CheckFinding } from '../check.ts';
import { fromMessage, type Laptop, type LaptopCheck } from './laptop.ts';

/**
 * List prices are considered stale after this many days, because new models ship every few weeks. A custom price table,
 * by contrast, changes only when a contract does.
 */
const OLD_LIST_DAYS = 14;
const OLD_TABLE_DAYS = 90;
const LOW_DISK_BYTES = 64 * 2 ** 20;

const OTHER_FOLDER = 'choose another folder with --state DIR';

export const FILE_CHECKS: readonly LaptopCheck[] = [
  {
    name: 'policy-invalid',
    severity: 'mistake',
    find: ({ policies }) =>
      policies.flatMap(({ paths, load }) =>
        (load.kind === 'broken' ? load.problems : []).map((problem) => ({
          where: problem.where,
          problem: describeProblem(problem),
          fix: `correct the policy, and run ${checkCommand(paths)}`,
        })),
      ),
  },
  {
    name: 'policy-doubtful',
    severity: 'risk',
    find: ({ policies }) =>
      policies.flatMap(({ paths, load }) =>
        (load.warnings ?? []).map((problem) => ({
          where: 'policies',
          problem,
          fix: `correct the policy, and run ${checkCommand(paths)}`,
        })),
      ),
  },
  {
    name: 'no-policy',
    severity: 'risk',
    find: ({ policies, join }) =>
      policies.length === 0 && join === undefined
        ? [
            {
              where: 'policies/',
              problem: 'the folder does not exist and --policies is not set, so no limits apply',
              fix: 'flyball init',
            },
          ]
        : [],
  },
  {
    name: 'policy-selects-nothing',
    severity: 'risk',
    find: ({ policies, settings }) =>
      policies
        .flatMap(({ load }) => (load.kind === 'loaded' ? load.policies : []))
        .filter((policy) => !selects(policy, agentLabels(settings), 'process'))
        .map((policy) => ({
          where: `policy ${policyName(policyLabel(policy))}`,
          problem: "the policy's selectors require labels that this run does not have",
          fix: 'pass the labels to flyball run with --label KEY=VALUE or --namespace-label KEY=VALUE',
        })),
  },
  {
    name: 'prices-invalid',
    severity: 'mistake',
    find: (laptop) =>
      readBook(laptop).then(
        () => [],
        (error) => [
          {
            where: '--prices',
            problem: toProblem(error).message,
            fix: 'correct the price table: see docs/reference/files.md#price-table',
          },
        ],
      ),
  },
  { name: 'prices-old', severity: 'risk', find: findOldPrices },
  { name: 'state-unusable', severity: 'mistake', find: findUnusableState },
  { name: 'disk-low', severity: 'risk', find: findLowDisk },
  { name: 'stop-active', severity: 'risk', find: findStops },
];

function checkCommand(paths: readonly string[]): string {
  return `flyball check ${paths.map(toShellWord).join(' ')}`;
}

function readBook({ settings, env, hang }: Laptop, ignored?: (file: string) => void): Promise<PriceBook> {
  return hang === undefined
    ? readPriceBook(settings, env, ignored)
    : readPriceBook({ prices: settings.prices }, {});
}

async function findOldPrices(laptop: Laptop): Promise<CheckFinding[]> {
  const update = 'run flyball prices update, or pass --prices-url to run and serve for daily updates';
  const findings: CheckFinding[] = [];
  const book = await readBook(laptop, (where) =>
    findings.push({ where, problem: 'the saved prices are unusable and are ignored', fix: update }),
  ).catch(() => undefined);
  const sources = [
    ['the list prices', book?.dates.list, OLD_LIST_DAYS, update],
    [laptop.settings.prices ?? '', book?.dates.table, OLD_TABLE_DAYS, 'update the prices and their date'],
  ] as const;
  for (const [where, date = '', mostDays, fix] of sources) {
    const days = Math.floor((Date.now() - Date.parse(date)) / DAY_MS);
    if (days > mostDays)
      findings.push({
        where,
        problem: `the prices date from ${date}, ${days} days ago, so costs may be inaccurate`,
        fix,
      });
  }
  return findings;
}

async function findUnusableState(laptop: Laptop): Promise<CheckFinding[]> {
  if (laptop.settings.state === NO_STATE) return [];
  const where = stateFolderOf(laptop);
  if (where === undefined)
    return [
      {
        where: 'state folder',
        problem: 'no state folder is available, so a run with a budget does not start',
        fix: 'set HOME',
      },
    ];
  if (laptop.hang !== undefined) return [fromMessage('state folder', laptop.hang, OTHER_FOLDER)];
  const nearest = nearestExisting(where);
  if (!statSync(nearest).isDirectory())
    return [{ where, problem: `${nearest} is not a folder`, fix: `move the file, or ${OTHER_FOLDER}` }];
  if (!isWritable(nearest))
    return [
      {
        where,
        problem: `${nearest} is not writable by the current user`,
        fix: `change its permissions, or ${OTHER_FOLDER}`,
      },
    ];
  const problems = await Promise.all(
    foldersOf(findMachine(laptop.env, laptop.settings.state)).flatMap((folder) => [
      ...STATE_FILES.map((file) => findLoss(folder, file).catch(toProblem)),
      findLock(folder),
    ]),
  );
  return problems.flatMap((problem) =>
    problem ? fromMessage('state folder', problem.message, OTHER_FOLDER) : [],
  );
}

/** Only a file with a write-ahead log can be in use. Other problems are reported as losses. */
function findLock(folder: string): Problem | undefined {
  if (!existsSync(join(folder, `${USAGE_LAYOUT.name}-wal`))) return undefined;
  try {
    withUsageFile(folder, 'write', (file) => file.begin());
    return undefined;
  } catch (error) {
    return toProblem(error).code === 'CONFLICT' ? toProblem(error) : undefined;
  }
}

function findLowDisk(laptop: Laptop): CheckFinding[] {
  const where = stateFolderOf(laptop);
  if (where === undefined || laptop.hang !== undefined || !isWritable(nearestExisting(where))) return [];
  const { bavail, bsize } = statfsSync(nearestExisting(where));
  if (bavail * bsize >= LOW_DISK_BYTES) return [];
  const problem = `the disk has only ${Math.floor((bavail * bsize) / 2 ** 20)} MiB free; if it fills up, calls under budgets are denied`;
  return [{ where, problem, fix: `free up disk space, or ${OTHER_FOLDER}` }];
}

async function findStops({ env, hang }: Laptop): Promise<CheckFinding[]> {
  const folder = userStateFolder(env);
  const actions =
    folder === undefined || hang !== undefined ? [] : await new StopFile(folder).read().catch(() => []);
  return activeAt(replay(actions), Date.now()).map((stop) => ({
    where: describeTarget(withoutDefaultNamespace(stop).target),
    problem: 'a stop is active, so matching calls are denied',
    fix: 'list stops with flyball stops, and lift this one with flyball resume',
  }));
}

function nearestExisting(path: string): string {
  return existsSync(path) ? path : nearestExisting(dirname(resolve(path)));
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
