// Generates human-editable policy YAML. Values and comments are escaped so that they cannot change its structure.

import { stringify } from 'yaml';
import type { KeyPart } from '../../core/call/call.ts';
import type { Unit } from '../../core/call/unit.ts';
import type { PeriodName } from '../../core/common/calendar.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { Match } from '../../core/policy/policy.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import { describeProblem } from '../../core/policy/problem.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { KUBECTL_SCHEMA } from './kubectl-schema.ts';
import { parsePolicyFiles } from './policy-yaml.ts';
import { describeRate, refillingRates } from './rate-words.ts';

/** A limit as written in a policy. */
export type DraftLimit = {
  readonly name: string;
  readonly match?: Omit<Match, 'tools' | 'keys'>;
  readonly per?: readonly KeyPart[];
  readonly unit: Unit;
  readonly cacheReads?: 'Count';
  readonly rates?: readonly {
    readonly limit: number | string;
    readonly window: string;
    readonly burst?: number | string;
    readonly strict?: true;
  }[];
  readonly budget?: {
    readonly limit: number | string;
    readonly period: PeriodName;
    readonly timeZone?: string;
  };
  readonly max?: number;
};

/** One entry of a list in `spec`, with the comments above it. */
export type DraftRule = { readonly comments: readonly string[] } & (
  | { readonly list: 'limits'; readonly entry: DraftLimit }
  | { readonly list: 'restrictedTools'; readonly entry: string }
  | {
      readonly list: 'restrictedCalls';
      readonly entry: { readonly tools: readonly string[]; readonly when: string };
    }
);

/** Maximum number of entries in a policy list. */
export const MAX_ENTRIES = 32;
const MAX_NAME = 56;
const MAX_COMMENT = 400;

/** Renders the rules as one policy, or several if they do not fit in one. Names are made valid and unique. */
export function renderPolicies(
  name: string,
  rules: readonly DraftRule[],
  planCeilingPercent?: number,
): string {
  const lists = [...Map.groupBy(withUniqueNames(rules), ({ list }) => list).values()];
  const count = Math.ceil(
    Math.max(planCeilingPercent === undefined ? 0 : 1, ...lists.map(({ length }) => length)) / MAX_ENTRIES,
  );
  return Array.from({ length: count }, (_, at) =>
    renderPolicy(
      at === 0 ? toName(name) : `${toName(name)}-${at + 1}`,
      lists.flatMap((list) => list.slice(at * MAX_ENTRIES, (at + 1) * MAX_ENTRIES)),
      at === 0 ? planCeilingPercent : undefined,
    ),
  ).join('---\n');
}

/** Returns the reason why `flyball check` would reject this rule, or undefined if the rule is valid. */
export function findRuleProblem(rule: DraftRule): string | undefined {
  const load = parseRule(rule);
  const [problem] = load.kind === 'broken' ? load.problems : [];
  if (problem === undefined) return undefined;
  const path = problem.path.replace(/^spec\.\w+\[0\]\.?/, '');
  // An entry that is a plain string has no field to name.
  return describeProblem(path === '' ? { ...problem, path: problem.value, value: '' } : { ...problem, path });
}

/** Makes the rates of a limit on calls strict, and adds comments that explain how much they allow. */
export function toHardCap(rule: DraftRule): DraftRule {
  if (rule.list !== 'limits' || rule.entry.rates === undefined) return rule;
  if (rule.entry.rates.every(({ limit }) => limit === 0)) return rule;
  const rates = rule.entry.rates.map((rate) => ({ ...rate, strict: true as const }));
  return withRateComments({ ...rule, entry: { ...rule.entry, rates } });
}

/** Adds comments that explain how much the rule's rates allow. */
export function withRateComments(rule: DraftRule): DraftRule {
  const load = parseRule(rule);
  const limit = load.kind === 'loaded' ? load.policies[0]?.limits[0] : undefined;
  if (limit === undefined) return rule;
  const caps = refillingRates(limit).map((rate) => `This ${describeRate(limit.unit, rate)}.`);
  return { ...rule, comments: [...rule.comments, ...caps] };
}

function parseRule(rule: DraftRule): PolicyLoad {
  return parsePolicyFiles([{ name: 'draft.yaml', text: renderPolicies('draft', [rule]) }], 'new');
}

/** Renders each string as a comment line. */
export function renderComments(texts: readonly string[], indent = ''): string {
  return texts.map((text) => `${indent}# ${toPrintable(text, MAX_COMMENT)}\n`).join('');
}

function withUniqueNames(rules: readonly DraftRule[]): DraftRule[] {
  const taken = new Set<string>();
  return rules.map((rule) => {
    if (rule.list !== 'limits') return rule;
    const wanted = toName(rule.entry.name);
    let name = wanted;
    for (let number = 2; taken.has(name); number++) name = `${wanted}-${number}`;
    taken.add(name);
    return { ...rule, entry: { ...rule.entry, name } };
  });
}

/**
 * Converts a string to a valid name. A long name is truncated in a way that preserves its end, because the end
 * distinguishes a model's limits from each other.
 */
export function toName(text: string): string {
  const words = text.toLowerCase().replace(/[^a-z0-9]+/g, '-');
  return words.slice(-MAX_NAME).replace(/^-|-$/g, '') || 'limits';
}

function renderPolicy(
  name: string,
  rules: readonly DraftRule[],
  planCeilingPercent: number | undefined,
): string {
  return [
    'apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\n',
    `metadata: ${toFlow({ name })}\nspec:\n`,
    planCeilingPercent === undefined ? '' : `  planCeilingPercent: ${planCeilingPercent}\n`,
    rules.some(isForAllTools) ? '  governAgentTools: All # Tools that run inside the agent count too.\n' : '',
    ...[...Map.groupBy(rules, ({ list }) => list)].map(
      ([list, entries]) => `  ${list}:\n${entries.map(renderRule).join('')}`,
    ),
  ].join('');
}

function isForAllTools({ list, entry }: DraftRule): boolean {
  if (list === 'limits') return entry.unit === 'ToolCalls';
  return list === 'restrictedCalls' ? entry.tools.includes('*') : entry === '*';
}

function renderRule({ comments, entry }: DraftRule): string {
  const lines = typeof entry === 'string' ? [toFlow(entry)] : toFields(entry);
  return `${renderComments(comments, '  ')}  - ${lines.join('\n    ')}\n`;
}

/** Renders the fields of a map, omitting empty maps. */
function toFields(map: object): string[] {
  return Object.entries(map)
    .map(([key, value]) => `${key}: ${toFlow(value)}`)
    .filter((field) => !field.endsWith(': {}'));
}

/** Renders a value on one line, with quotes where YAML needs them. */
export function toFlow(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(toFlow).join(', ')}]`;
  if (isMap(value)) return `{${toFields(value).join(', ')}}`;
  if (typeof value !== 'string') return String(value);
  // The library quotes the words that kubectl would read as something else, such as `no`.
  if (/^(?:[A-Za-z][\w./-]*|\d+[smh])$/.test(value)) return stringify(value, KUBECTL_SCHEMA).trimEnd();
  return /^[ -&(-~]*$/.test(value) && value.includes('"') ? `'${value}'` : JSON.stringify(value);
}
