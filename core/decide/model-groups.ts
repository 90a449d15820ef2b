// Groups the buckets of a multi-model request. Each group gets one reservation.
//
// A request for Haiku with Opus as its fallback may have three groups: the buckets that count both models, those that
// count only Haiku, and those that count only Opus. Each bucket is reserved once. At settlement, each group is charged
// for what its models used.

import { UNREADABLE_MODEL } from '../call/call.ts';
import { CEILING, KNOWN_LEARNED, type OutputCap } from '../call/cost.ts';
import type { ModelRole, ModelUsage } from '../call/other-models.ts';
import { type CostVector, UNIT_INDEX } from '../call/unit.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import { matchesAny } from '../policy/value/glob.ts';
import { quoteModel } from './deny.ts';
import { bucketIdOf } from './payer-call.ts';
import { actualOf, UNSENT } from './settlement.ts';

/** A multi-model request, restricted to one of its models. */
export type ModelRequest = Pick<DecideRequest, 'call' | 'cost' | 'metering' | 'output' | 'ownServerFlag'> & {
  readonly role: ModelRole | 'requested';
};

/** A single-model request and the limits that apply to it. */
export type LimitedModel = ModelRequest & { readonly rules: readonly LimitRule[] };

/** Buckets that count the same models. */
export type ModelGroup = {
  /** Bucket ids, as returned by `bucketIdOf`. */
  readonly buckets: readonly string[];
  readonly models: readonly { readonly model: string; readonly role: ModelRequest['role'] }[];
  /** The `match.models` globs of the group's limits. Set only if the group counts a model that the provider chooses. */
  readonly globs: readonly string[] | undefined;
};

/** The reservation request for a group. */
export type GroupRequest = Omit<ModelRequest, 'role'> &
  Pick<DecideRequest, 'countedBy'> & { readonly group: ModelGroup };

type Bucket = { readonly id: string; readonly rule: LimitRule; readonly models: LimitedModel[] };

/** Returns the next group of buckets that are not in `reserved` yet, or undefined if all buckets are reserved. */
export function nextGroup(
  models: readonly LimitedModel[],
  reserved: ReadonlySet<string>,
): GroupRequest | undefined {
  const open = bucketsOf(models).filter(({ id }) => !reserved.has(id));
  const [first] = open;
  if (first === undefined) return undefined;
  const kindOf = (bucket: Bucket): string =>
    JSON.stringify([bucket.models.map((each) => models.indexOf(each)), globsOf(bucket)]);
  const same = open.filter((bucket) => kindOf(bucket) === kindOf(first));
  // Prefer an unpriced model as the group's representative, so that a USD limit reports it.
  const { call, metering, ownServerFlag, rules } = first.models.reduce((found, each) =>
    found.metering === 'complete' && each.metering !== 'complete' ? each : found,
  );
  return {
    call,
    metering,
    ownServerFlag,
    ...highestCost(first.models),
    countedBy: rules.filter(({ id }) => !same.some(({ rule }) => rule.id === id)).map(({ id }) => id),
    group: {
      buckets: same.map(({ id }) => id),
      models: first.models.map(({ call: { model }, role }) => ({ model, role })),
      globs: globsOf(first),
    },
  };
}

function bucketsOf(models: readonly LimitedModel[]): Bucket[] {
  const buckets = new Map<string, Bucket>();
  for (const each of models)
    for (const rule of each.rules) {
      // If a limit does not filter by model, the requested model's reservation already covers any unknown model.
      if (isUnknown(each) && rule.match.models === undefined && rule.match.when === undefined) continue;
      const id = bucketIdOf(rule, each.call);
      buckets.getOrInsert(id, { id, rule, models: [] }).models.push(each);
    }
  return [...buckets.values()];
}

function isUnknown({ call, role }: ModelRequest): boolean {
  return role !== 'requested' && call.model === UNREADABLE_MODEL;
}

function globsOf({ rule, models }: Bucket): readonly string[] | undefined {
  return models.some(isUnknown) ? rule.match.models : undefined;
}

/**
 * Reserves for the most expensive model. The lower bounds come from the first model, because the others might not run.
 */
function highestCost(models: readonly ModelRequest[]): Pick<ModelRequest, 'cost' | 'output'> {
  const cost = Array.from(models[0]?.cost ?? [], (amount, at) =>
    at < KNOWN_LEARNED || at >= CEILING ? Math.max(...models.map((each) => each.cost[at] ?? 0)) : amount,
  );
  const caps = models.flatMap(({ output }) => output ?? []);
  if (caps.length === 0) return { cost, output: undefined };
  const highest = (of: (cap: OutputCap) => number): number => Math.max(...caps.map(of));
  return {
    cost,
    output: {
      tokens: highest(({ tokens }) => tokens),
      least: highest(({ least }) => least),
      leastBeside: highest(({ leastBeside }) => leastBeside),
      isKept: caps.every(({ isKept }) => isKept),
      price: {
        inputMicros: highest(({ price }) => price.inputMicros),
        outputMicrosPerMTok: highest(({ price }) => price.outputMicrosPerMTok),
      },
    },
  };
}

/** Whether the group counts the model that the request asks for. */
export function hasRequestedModel({ models }: ModelGroup): boolean {
  return models.some(({ role }) => role === 'requested');
}

/**
 * Returns the amounts to charge to one group. `whole` is the call's total usage. Without `parts`, it is unknown which
 * models ran, so every group is charged the total. The request counts against the requested model even if a fallback
 * served it. Responses do not report time per model, so every charged group is charged the call's full duration.
 */
export function actualOfGroup(
  group: ModelGroup,
  whole: CostVector | undefined,
  parts: readonly ModelUsage[] | undefined,
): CostVector | undefined {
  const own = parts?.filter((part) => counts(group, part));
  if (own === undefined || own.length === parts?.length) return whole;
  if (own.length === 0 && !hasRequestedModel(group)) return UNSENT;
  const sum = (of: (part: ModelUsage) => number): number => own.reduce((total, part) => total + of(part), 0);
  const actual = actualOf({
    kind: 'used',
    tokens: {
      input: sum(({ tokens }) => tokens.input),
      cacheReads: sum(({ tokens }) => tokens.cacheReads),
      output: sum(({ tokens }) => tokens.output),
    },
    spendMicros: sum(({ spendMicros = 0 }) => spendMicros),
  });
  actual[UNIT_INDEX.ComputeSeconds] = whole?.[UNIT_INDEX.ComputeSeconds] ?? Number.NaN;
  return actual;
}

/**
 * Whether this usage counts towards the group. The response may report a model name that is not in the request, such as
 * the target of an alias. Such usage counts towards every group that it could belong to.
 */
function counts({ models, globs }: ModelGroup, { requested, served, isBeside }: ModelUsage): boolean {
  return models.some(({ model, role }) => {
    if (role === 'unreported-helper') return true;
    if (requested !== undefined) return model === requested;
    if (role !== 'requested' && model === UNREADABLE_MODEL)
      return served === undefined || matchesAny(globs, served);
    return isBeside || role !== 'helper';
  });
}

/** Adds the affected model to a group's denial, unless it is the requested model. */
export function toGroupDenial(denial: Denial, group: ModelGroup): Denial {
  const [first] = group.models;
  // The detail of a limit of 0 only names the model, without saying why the request would run it.
  const isExplained = denial.detail !== '' && denial.reason !== 'LIMIT_IS_ZERO';
  if (first === undefined || first.role === 'requested' || isExplained) return denial;
  const detail =
    first.model === UNREADABLE_MODEL
      ? 'The request lets the provider choose a model, so every limit on models applies: name each model in the request.'
      : `The limit applies to the model ${quoteModel(first.model)}, which the request can run as a ${first.role === 'fallback' ? 'fallback' : 'tool'}: remove it from the request.`;
  return { ...denial, detail };
}
