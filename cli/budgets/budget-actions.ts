// The arguments of `budget`, and the logic and output of `budget add`, `reset` and `undo`.

import { randomBytes } from 'node:crypto';
import { ACTION_ID, type BudgetChange, isDone } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import {
  ambiguousNames,
  type BudgetSearch,
  type FoundBudgets,
  isNamed,
} from '../../core/budgets/budget-search.ts';
import { KEY_PARTS } from '../../core/call/call.ts';
import { isCustomPart } from '../../core/call/custom-parts.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { MAX_REASON_LENGTH } from '../../core/policy/stop-rule.ts';
import { parseAmount } from '../../core/policy/value/amount.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, type SettingParser, string } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { EXIT } from '../command/command.ts';
import { userName } from '../command/user-name.ts';
import { describeDone, describeFailure, toBucketArguments, withoutProcess } from './budget-words.ts';
import { listHistory } from './history.ts';
import type { BudgetActor } from './machine-budgets.ts';
import { runRefund } from './refund.ts';

const keyFlag = (part: string) => ({
  flag: `--${part}`,
  parser: string('NAME'),
  doc: `The ${part}, for a per-${part} budget.`,
});

/** Values are not split on commas, because they may contain any printable character. */
const CUSTOM_VALUES: SettingParser<readonly (readonly string[])[]> = {
  ...string('PART=VALUE'),
  separator: '\n',
  parse: (text) => {
    const value = text.split('\n').map((pair) => pair.split(/=(.*)/s, 2));
    return value.every(([part = '', given]) => isCustomPart(part) && given)
      ? { kind: 'valid', value }
      : {
          kind: 'invalid',
          problem: 'must be a label, claim or tag with a value, such as label:team=research',
        };
  },
};

export const BUDGET_FLAGS = {
  agent: keyFlag('agent'),
  user: { ...keyFlag('user'), parser: userName('NAME') },
  session: keyFlag('session'),
  tool: keyFlag('tool'),
  model: keyFlag('model'),
  upstream: keyFlag('upstream'),
  pod: { ...keyFlag('pod'), doc: 'The pod or, outside a cluster, the run that the budget belongs to.' },
  tenant: keyFlag('tenant'),
  key: {
    flag: '--key',
    parser: CUSTOM_VALUES,
    doc: 'The value of a label:NAME, claim:NAME or tag:NAME. Repeatable.',
  },
  id: {
    flag: '--id',
    parser: string('ID'),
    doc: 'Idempotency key: repeating it changes nothing. Defaults to a new id.',
  },
  reason: {
    flag: '--reason',
    parser: string('TEXT'),
    doc: `Recorded in the history; at most ${MAX_REASON_LENGTH} characters.`,
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'Print one line of JSON per change.' },
} as const;

type Flags = SettingsOf<typeof BUDGET_FLAGS>;

const CONTROL_PLANE = 'in the control plane';

const FORMS = {
  add: 'add LIMIT AMOUNT',
  reset: 'reset LIMIT',
  undo: 'undo LIMIT ID',
  history: 'history',
  refund: 'refund INCIDENT',
};

/** Returns the command's usage lines. `place` contains the flags to append to each line. */
export function toUsage(place: string): string[] {
  return Object.values(FORMS).map(
    (form) => `budget ${form}${form.includes('LIMIT') ? ' [KEY]' : ''} ${place}`,
  );
}

export const BUDGET_DESCRIPTION =
  'Changes a budget for one key until the period ends, without editing the policy. add adds AMOUNT, in the unit of the limit;\n' +
  'reset restores the full limit; undo reverts the unspent part of an add or a reset. LIMIT is a limit name,\n' +
  'POLICY/LIMIT or NAMESPACE/POLICY/LIMIT. KEY is as many of --agent, --user, --session, --key and so on as identify one key. See docs/guides/add-money.md.\n' +
  'refund returns all write-offs of one incident in a control plane, each at most once. history shows the id of each incident.';

/** The parsed arguments. `value` is the amount for `add`, and the id for `undo` and `refund`. */
export type BudgetArguments = {
  readonly verb: keyof typeof FORMS;
  readonly limit: string;
  readonly value: string;
};

/**
 * Parses the arguments.
 *
 * @throws Problem (INVALID) if the arguments do not match any usage line.
 */
export function readBudgetArguments(words: readonly string[], flags: Flags): BudgetArguments {
  const { id, reason = '' } = flags;
  const [word, ...rest] = words;
  const [limit = '', value = ''] = word === 'refund' ? ['', ...rest] : rest;
  const verb = (Object.keys(FORMS) as BudgetArguments['verb'][]).find((known) => known === word);
  if (verb === undefined) throw new Problem('INVALID', `expected one of: ${Object.values(FORMS).join(', ')}`);
  if (words.length !== FORMS[verb].split(' ').length)
    throw new Problem('INVALID', `usage: budget ${FORMS[verb]}`);
  if (verb === 'refund') checkRefundFlags(flags);
  if (
    [id, verb === 'undo' || verb === 'refund' ? value : undefined].some(
      (given) => given !== undefined && !ACTION_ID.test(given),
    )
  )
    throw new Problem('INVALID', 'invalid id: must consist of 1 to 64 letters, digits or any of _ . : -');
  if (reason.length > MAX_REASON_LENGTH)
    throw new Problem(
      'INVALID',
      `--reason must be at most ${MAX_REASON_LENGTH} characters, got ${reason.length}`,
    );
  return { verb, limit, value };
}

/** Rejects the flags that would seem to narrow a refund. */
function checkRefundFlags(flags: Flags): void {
  const name = [...KEY_PARTS, 'key' as const, 'id' as const].find((each) => flags[each] !== undefined);
  if (name !== undefined)
    throw new Problem(
      'INVALID',
      `refund cannot be combined with --${name}: to refund one key, run its giveBack command from budget history --json`,
    );
}

/** Generates a random id for a change made without --id. */
export function createActionId(): string {
  return randomBytes(6).toString('hex');
}

/**
 * Runs a budget subcommand and resolves to the exit code.
 *
 * @throws Problem on failure. The message includes the fix.
 */
export async function runBudgetCommand(
  actor: BudgetActor,
  args: BudgetArguments,
  flags: Flags,
): Promise<number> {
  if (args.verb === 'history') return listHistory(actor, flags.json);
  const { by, admin, terminal, namespace, toCommand } = actor;
  const { id = createActionId(), reason = '' } = flags;
  if (args.verb === 'refund')
    return runRefund(actor, { incident: args.value, namespace, by, reason }, flags.json);
  const given = KEY_PARTS.flatMap((part) => (flags[part] === undefined ? [] : [[part, flags[part]]]));
  const search = { limit: args.limit, key: Object.fromEntries([...given, ...(flags.key ?? [])]) };
  const bucket = chooseBucket(await admin.findBudgets(search), search);
  const action = { ...toChange(args, bucket), id, bucket, by, reason, atMs: Date.now() };
  const result = await admin.changeBudget(action);
  if (flags.json) terminal.out(`${JSON.stringify({ act: action, result })}\n`);
  if (!isDone(result)) {
    terminal.err(`${describeFailure(action, result.outcome)}\n`);
    return result.outcome === 'pending' ? EXIT.failed : EXIT.problems;
  }
  const words = flags.pod === undefined ? withoutProcess(bucket).words : toBucketArguments(bucket);
  const undo =
    action.kind === 'undo' || result.units === 0
      ? ''
      : `To revert the unspent amount: ${toCommand(`undo ${words} ${id}`)}\n`;
  if (!flags.json) terminal.out(`${describeDone(action, result)}\n${undo}`);
  return EXIT.ok;
}

/**
 * Selects the single bucket that matches the search. If a verified and an unverified key have the same values, the
 * verified one is preferred.
 *
 * @throws Problem (INVALID) unless exactly one bucket matches.
 */
export function chooseBucket(
  { rules, buckets, place = CONTROL_PLANE }: FoundBudgets & { readonly place?: string },
  { limit }: BudgetSearch,
): BucketName {
  const ambiguity = describeAmbiguity(rules, limit);
  if (ambiguity !== undefined) throw new Problem('INVALID', ambiguity);
  const isDouble = (bucket: BucketName): boolean =>
    bucket.key[0] === 'claimed' &&
    buckets.some((other) => other.key[0] === 'trusted' && valuesText(other) === valuesText(bucket));
  const [first, ...others] = buckets.filter((bucket) => !isDouble(bucket));
  if (first !== undefined && others.length === 0) return first;
  const form =
    new Set(buckets.map(({ ruleId }) => partsOfRule(ruleId).namespace)).size > 1 ? 'name' : 'label';
  if (first !== undefined)
    throw new Problem(
      'INVALID',
      `multiple keys match; specify one, such as:\n  ${[first, ...others].map((bucket) => toBucketArguments(bucket, form)).join('\n  ')}`,
    );
  const rule = rules.find((id) => isNamed(id, limit));
  const names = [...new Set(rules.map((id) => partsOfRule(id).label))].slice(0, 20).join(', ') || 'none';
  const [, namespace, bare] = /^([^/]+)\/\/(.+)$/.exec(limit) ?? [];
  const named = bare === undefined ? `"${limit}"` : `"${bare}" in namespace ${namespace}`;
  const toName = (part: string): string => (part === 'pod' && place !== CONTROL_PLANE ? 'run' : part);
  const message =
    rule === undefined
      ? `budget ${named} not found ${place}; available budgets: ${names}`
      : `no usage found for this key of ${bare ?? limit} ${place}; the budget is per [${partsOfRule(rule).per.map(toName).join(', ')}]`;
  throw new Problem('INVALID', toPrintable(message, 2_048));
}

/**
 * Returns an error message if `limit` is ambiguous, meaning that it has no policy prefix and matches several of these
 * rules. Otherwise returns undefined.
 */
export function describeAmbiguity(rules: readonly string[], limit: string): string | undefined {
  const names = ambiguousNames(rules, limit).slice(0, 20).join(', ');
  return names === ''
    ? undefined
    : toPrintable(`multiple policies have a limit with this name; specify one of: ${names}`, 2_048);
}

function valuesText({ ruleId, key }: BucketName): string {
  return JSON.stringify([ruleId, key.slice(2)]);
}

/**
 * Converts the arguments to a change of this bucket.
 *
 * @throws Problem (INVALID) if the amount is invalid.
 */
export function toChange({ verb, value }: BudgetArguments, { ruleId }: BucketName): BudgetChange {
  if (verb !== 'add') return verb === 'undo' ? { kind: 'undo', of: value } : { kind: 'reset' };
  const { unit = 'Requests' } = partsOfRule(ruleId);
  const amount = parseAmount(unit, unit === 'USD' ? value.replace(/^\$/, '') : value);
  if (amount.kind === 'invalid' && unit === 'USD')
    throw new Problem(
      'INVALID',
      'the amount must be in dollars with at most six decimal places, such as 2.50',
    );
  if (amount.kind === 'invalid') throw new Problem('INVALID', `the amount ${amount.message}`);
  if (amount.steps === 0) throw new Problem('INVALID', 'the amount must be greater than 0');
  return { kind: 'add', units: amount.steps };
}
