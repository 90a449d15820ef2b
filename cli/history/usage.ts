// `flyball usage`: shows spending history and budget usage. Both persist across restarts.

import { isDone } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { isNamed, keyIdOfBucket } from '../../core/budgets/budget-search.ts';
import { dollarColumn } from '../../core/call/dollars.ts';
import { parseRunName } from '../../core/call/pod-name.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { listBlocked } from '../../core/page/blocked.ts';
import type { PageState } from '../../core/page/page-source.ts';
import { toSteps } from '../../core/page/shown-limits.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { type KeyView, toKeyId } from '../../core/view/limit-view.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { string, url } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { listCorrections } from '../../sidecar/jobs/sqlite-job-store.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import { isRunning, listUsage } from '../../sidecar/state/usage/usage-list.ts';
import { isTurnedOff } from '../always-on/config.ts';
import { createActionId, describeAmbiguity } from '../budgets/budget-actions.ts';
import {
  hasEqualNames,
  type PolicyFileFinder,
  readPolicyFileFinder,
  selectProject,
} from '../budgets/budget-projects.ts';
import { describeFailure } from '../budgets/budget-words.ts';
import { actOnFolder } from '../budgets/machine-budgets.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { checkSavedFolder, SAVED_STATE, userStateFolder } from '../command/state-folder.ts';
import { systemUser } from '../command/system-user.ts';
import { controlFlag } from '../command/target.ts';
import { fetchViews, type LiveView } from '../machine/live-view.ts';
import { findMachine, foldersOf, type Machine, machineAt } from '../machine/machine.ts';
import { endOfBudget, readSavedBudgets } from '../machine/saved-budgets.ts';
import { LIMITS, limitRows } from '../machine/top-page.ts';
import { blockedLines } from '../terminal/blocked-lines.ts';
import { toLocalEnd } from '../terminal/local-time.ts';
import { planLines } from '../terminal/plan-table.ts';
import { counted } from '../terminal/report.ts';
import { tableLines } from '../terminal/table.ts';
import { HISTORY_FLAGS, readHistoryFlags, type UsageRequest } from './history-flags.ts';
import { controlHistory, describeLeftOut, machineHistory } from './history-source.ts';
import { MachineState } from './machine-state.ts';
import { describeCorrections, describeOpenJobs } from './open-jobs.ts';
import { describeRecentSpending } from './recent-spending.ts';
import { readNow, showHistory } from './show-history.ts';

const TABLE = {
  ...HISTORY_FLAGS,
  state: SAVED_STATE,
  url: {
    flag: '--url',
    parser: url(DEFAULT_ORIGIN),
    doc: 'Query only this run or serve. If it was started with --state none, its history begins at its last start.',
  },
  ...controlFlag("Or query a control plane, at any replica's health address."),
  reset: {
    flag: '--reset',
    parser: string('LIMIT'),
    doc: 'Reset every key of this limit, named as in the first column, or by its last part if that is unique. `all` resets every limit.',
  },
} as const;

type Settings = SettingsOf<typeof TABLE>;

/** Shows the usage history. Without a history flag, it lists or resets the budgets of one state folder. */
export const usage: Command<typeof TABLE> = {
  name: 'usage',
  summary: 'show spending and budget usage',
  group: 'observe',
  exitCodes: { 1: '--reset found no matching budget' },
  usage: [
    'usage --since TIME [--by NAME,...] [--user NAME] [--json | --csv | --focus] [--state DIR | --url URL | --control URL]',
    'usage [--state DIR] [--reset LIMIT|all]',
  ],
  description:
    "With --since, --period, --by, --user, --json or --csv, reports spending by day in this machine's time zone (TZ).\nWithout them, lists blocked agents, budgets, subscription plans, recent spending and the latest sessions.\n" +
    'flyball run and serve save budget usage in $XDG_STATE_HOME/flyball or ~/.local/state/flyball, unless they get\n' +
    '--state. A reset applies immediately, including to running processes,\n' +
    'which require their confirmation code. To reset one key or top up a budget, see flyball budget.',
  examples: [
    ['flyball usage --since 7d --by agent,model,user', 'spending today and in the previous six days'],
    ['flyball usage --by session', 'the cost of each task, with its project, start and duration'],
    ['flyball usage --user ann --period yesterday --by reason,limit', 'why this user was denied'],
    ['flyball usage --period last-quarter --focus', 'cost data for a FinOps tool'],
    ['flyball usage', 'budget usage and recent spending'],
    ['flyball usage --reset default/budget/day', 'reset this budget'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: () => 'This command accepts only flags; see flyball usage --help' },
  run: async ({ settings, terminal, fail }) => {
    const { control, state } = settings;
    const folder = state ?? userStateFolder(terminal.env) ?? '';
    let request: UsageRequest | undefined;
    try {
      request = readArguments(settings, folder);
    } catch (error) {
      return fail(toProblem(error).message, EXIT.usage);
    }
    const machine = selectMachine(settings, terminal);
    for (const line of await describeLeftOut(machine)) terminal.err(`flyball usage: ${line}\n`);
    const source = control ? controlHistory(control) : machineHistory(machine);
    try {
      if (request === undefined) return await showBudgets(machine, settings, terminal);
      return await showHistory(source, request, terminal);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      return fail(error.message, EXIT.failed);
    }
  },
};

function selectMachine({ url, control, state }: Settings, { env }: Terminal): Machine {
  if (control !== undefined) return { sidecars: [] };
  return url === undefined ? findMachine(env, state) : machineAt(url);
}

function isHistoryRequested({ since, period, by, user, json, csv, focus, url, control }: Settings): boolean {
  return json || csv || focus || (since ?? period ?? by ?? user ?? url ?? control) !== undefined;
}

/** Returns the usage query, or undefined if budgets are to be listed. Throws a Problem (INVALID). */
function readArguments(settings: Settings, folder: string): UsageRequest | undefined {
  const { reset, url, control, state } = settings;
  const isHistory = isHistoryRequested(settings);
  if (isHistory && reset !== undefined)
    throw new Problem('INVALID', '--reset applies to budgets, and can be combined only with --state');
  if (url && control) throw new Problem('INVALID', '--url cannot be combined with --control');
  const request = isHistory ? readHistoryFlags(settings, readNow()) : undefined;
  if ((url ?? control) === undefined)
    checkSavedFolder(folder, state, 'query the running process with --url URL, or pass --state DIR');
  return request;
}

async function showBudgets(machine: Machine, settings: Settings, terminal: Terminal): Promise<number> {
  const [{ folder = '' }, source, style] = [machine, machineHistory(machine), outStyle(terminal)];
  if (settings.reset !== undefined)
    return (await reset(folder, settings.reset, terminal)) ? EXIT.ok : EXIT.problems;
  const folders = foldersOf(machine);
  const live = await fetchViews(machine);
  const state = await new MachineState(terminal.env).read(machine, live, source);
  terminal.out(
    blockedLines(listBlocked(state, readNow()), style)
      .map((line) => `${line}\n`)
      .join(''),
  );
  const [saved = [], ...elsewhere] = folders.map((each) => readSavedBudgets(each).filter(hasUsage));
  const tables = saved.length === 0 ? [] : [renderSaved(folder, withCurrentLimits(saved, state), terminal)];
  for (const [at, records] of elsewhere.entries())
    if (records.length > 0) tables.push(`In ${folders[at + 1]}:\n${render(records, style)}`);
  tables.push(...renderUnsaved(live, style));
  terminal.out(tables.join('\n') || `No saved budget usage found in ${folder}.\n`);
  const late =
    describeCorrections(listCorrections(folder)) + describeOpenJobs(await source.openJobs(), style);
  if (late !== '') terminal.out(late);
  const plans = planLines((await source.plans?.()) ?? [], style);
  if (plans.length > 0) terminal.out(`${plans.join('\n')}\n`);
  await describeRecentSpending(source, readNow(), style, saved.find(isDailyTotal)?.used).then(
    (table) => terminal.out(table, 'prose'),
    (error: unknown) =>
      terminal.err(`flyball: warning: failed to read recent spending: ${toProblem(error).message}\n`),
  );
  if (terminal.isErrOnScreen()) terminal.err('More detail: flyball usage --since 7d --by day,model\n');
  return EXIT.ok;
}

/** Returns a table for each process that has budgets in memory. */
function renderUnsaved(live: readonly LiveView[], style: OutputStyle): string[] {
  const tables: string[] = [];
  for (const { sidecar, view } of live.filter((each) => each.sidecar.storage !== 'control')) {
    const isUnsaved = (limit: KeyView): boolean =>
      sidecar.storage === 'memory' || parseRunName(limit.key.pod ?? '') !== undefined;
    const rows = limitRows(view.limits.filter((limit) => limit.period !== undefined && isUnsaved(limit)));
    if (rows.length > 0) tables.push(`${sidecar.name}:\n${tableLines(LIMITS, rows, style).join('\n')}\n`);
  }
  return tables;
}

/**
 * A record has the highest limit of its period. Replaces that with the current one if its policy is known, and omits a
 * budget that this policy no longer has.
 */
function withCurrentLimits(
  records: readonly UsageRecord[],
  { limits, omittedKeys }: PageState,
): UsageRecord[] {
  const sizes = new Map(limits.toReversed().map((limit) => [toKeyId(limit), limit.burst]));
  const policies = Map.groupBy(limits, ({ policy, project }) => `${policy}/${project}`);
  return records.flatMap((record) => {
    const { namespace, policy: name, project, limit, unit = 'Requests' } = partsOfRule(record.ruleId);
    const known =
      omittedKeys === 0 ? policies.get(`${policyLabel({ namespace, name })}/${project}`) : undefined;
    if (known?.every((each) => each.limit !== limit)) return [];
    const size = sizes.get(keyIdOfBucket(record));
    return size === undefined ? record : { ...record, mostAllowed: toSteps(unit, size) };
  });
}

function renderSaved(folder: string, saved: readonly UsageRecord[], terminal: Terminal): string {
  const note = isTurnedOff(terminal.env)
    ? 'Always-on is off, so its budgets do not apply to new runs.\n'
    : '';
  const fileOf = readPolicyFileFinder(folder);
  return render(saved, outStyle(terminal), fileOf) + note;
}

/** Whether a budget counts dollars per day, under one key. */
function isDailyTotal({ ruleId }: UsageRecord): boolean {
  const { unit, per } = partsOfRule(ruleId);
  return unit === 'USD' && per.length === 0 && ruleId.endsWith('/Day');
}

/** Whether a budget has had usage or a top-up in the current period, since its last reset. */
function hasUsage(record: UsageRecord): boolean {
  const { units = 0, resetUnits = 0 } = record.extras ?? {};
  return isRunning(record, Date.now()) && (record.used > resetUnits || units > resetUnits);
}

/**
 * Resets every key of this limit, as `flyball budget reset` does for one key. On failure, prints why and returns false.
 */
async function reset(folder: string, limit: string, terminal: Terminal): Promise<boolean> {
  const saved = listUsage(folder);
  const named = saved.filter(hasUsage).filter(({ ruleId }) => limit === 'all' || isNamed(ruleId, limit));
  const chosen = limit === 'all' ? named : selectProject(named, folder);
  const ids = limit === 'all' ? [] : saved.map(({ ruleId }) => ruleId);
  const unused = `no usage found for ${JSON.stringify(limit)} in ${folder}`;
  const problem = chosen.length === 0 ? unused : describeAmbiguity(ids, limit);
  if (problem !== undefined) {
    terminal.err(`flyball usage: ${problem}\n`);
    return false;
  }
  const given = { kind: 'reset', by: systemUser(), reason: '', atMs: Date.now() } as const;
  const actions = chosen.map(({ ruleId, kind, key, payer }) => ({
    ...given,
    id: createActionId(),
    bucket: { ruleId, kind, key, payer },
  }));
  const records = await actOnFolder(folder, actions, terminal);
  for (const { act: action, result } of records)
    if (!isDone(result)) terminal.err(`flyball usage: ${describeFailure(action, result.outcome)}\n`);
  const done = records.filter(({ result }) => isDone(result)).length;
  if (done > 0) terminal.out(`Reset the usage of ${counted(done, 'key')}.\n`);
  return done === records.length;
}

/** Renders the budget table. Top-ups have their own column, so that the real usage stays visible. The policy files are shown if they tell budgets apart. */
function render(budgets: readonly UsageRecord[], style: OutputStyle, fileOf?: PolicyFileFinder): string {
  const files = hasEqualNames(budgets.map(({ ruleId }) => ruleId)) ? fileOf : undefined;
  const hasExtras = budgets.some(({ extras }) => extras !== undefined);
  const head = [
    'limit',
    'key',
    'used',
    'of',
    ...(hasExtras ? ['extra'] : []),
    'unit',
    'until',
    ...(files ? ['policy file'] : []),
  ];
  const columns = [
    amountColumn(budgets, ({ used }) => used),
    amountColumn(budgets, ({ mostAllowed }) => mostAllowed),
    ...(hasExtras ? [amountColumn(budgets, ({ extras }) => extras?.units ?? 0)] : []),
  ];
  const rows = budgets.map((record) => {
    const { label, unit } = partsOfRule(record.ruleId);
    return [
      label,
      keyOf(record),
      ...columns.map((cellOf) => cellOf(record)),
      unit ?? '',
      describeEnd(record),
      ...(files ? [files(record.ruleId) ?? ''] : []),
    ];
  });
  return `${tableLines({ head, words: 2, lastWords: files ? 3 : 2 }, rows, style).join('\n')}\n`;
}

function amountColumn(
  budgets: readonly UsageRecord[],
  stepsOf: (record: UsageRecord) => number,
): (record: UsageRecord) => string {
  const format = dollarColumn(
    budgets.filter(({ ruleId }) => partsOfRule(ruleId).unit === 'USD').map(stepsOf),
  );
  return (record) => {
    const [{ unit }, steps] = [partsOfRule(record.ruleId), stepsOf(record)];
    return unit === 'USD' ? format(steps) : String(unit === undefined ? steps : toAmountOf(unit, steps));
  };
}

function describeEnd(record: UsageRecord): string {
  const endMs = endOfBudget(record);
  return Number.isFinite(endMs) ? toLocalEnd(endMs) : 'forever';
}

/** The first two values of a key are not shown, because they only record how the key was verified. */
function keyOf({ kind, key }: UsageRecord): string {
  return kind === 'key' ? key.slice(2).join(', ') || 'all' : 'others';
}
