// Expands a rule into one rule per member if its `per` includes a list claim. Each member has a separate bucket.
//
// A call is charged to the buckets of all its members. If only one bucket were charged, a user could escape an
// exhausted bucket by joining another group.

import { type Call, type CallKeys, type KeyPart, UNKNOWN } from '../call/call.ts';
import { ClaimList, combinationsOf } from '../call/claim-list.ts';
import { isFixedPart, valueOfPart } from '../call/custom-parts.ts';
import { toRecordedName, writtenToolOf } from '../call/tool-name.ts';
import { matchesTool } from '../policy/agent-tools.ts';
import type { LimitRule } from '../policy/plan.ts';
import { matchesValue } from '../policy/value/glob.ts';

type KeyedRule = Partial<Pick<LimitRule, 'members' | 'match' | 'overrides'>>;

const UNREADABLE = new ClaimList([], 'unreadable', UNKNOWN);

/**
 * Returns one copy of the rule for each bucket that this call uses, with `members` set. Returns only the rule itself if
 * its `per` includes no list claim. Members that `match.keys` does not select are omitted. `match.when` is not
 * evaluated (see `toMemberCall`).
 */
export function memberRulesOf(rule: LimitRule, { keys }: Pick<Call, 'keys'>): readonly LimitRule[] {
  const lists = rule.per.flatMap((part) => {
    if (isFixedPart(part)) return [];
    const list = keys?.[part];
    return typeof list === 'object' ? [{ part, list }] : [];
  });
  if (lists.length === 0) return [rule];
  const choices = lists.map(({ part, list: { members, gap } }) => {
    const globs = rule.match.keys?.[part];
    const selected = members.filter((member) => globs?.some((glob) => matchesValue(glob, member)) ?? true);
    return [
      part,
      gap === undefined || selected.includes(UNKNOWN) ? selected : [...selected, UNKNOWN],
    ] as const;
  });
  const isOmitted = lists.some(({ list }) => list.gap === 'omitted');
  const combinations = isOmitted ? undefined : combinationsOf(choices);
  if (combinations !== undefined) return combinations.map((members) => ({ ...rule, members }));
  const members = Object.fromEntries(lists.map(({ part }) => [part, UNKNOWN]));
  return [{ ...rule, members, keyProblem: isOmitted ? 'omitted' : 'too-many' }];
}

/**
 * Returns the call with each list claim replaced by the rule's single member. The rule's `when` expression is evaluated
 * against this call.
 */
export function toMemberCall({ members = {}, keyProblem }: LimitRule, call: Call): Call {
  if (keyProblem !== undefined) return call;
  const values = Object.entries(members).map(([part, member]) => [
    part,
    member === UNKNOWN ? UNREADABLE : member,
  ]);
  const keys: CallKeys = { ...call.keys, ...Object.fromEntries(values) };
  return { ...call, keys };
}

/** The call's value for one part of `per` under this rule. The rule must come from `memberRulesOf`. */
export function keyValueOf(rule: KeyedRule, call: Call, part: KeyPart): string {
  if (part === 'tool') return countedToolOf(rule, call).toLowerCase();
  const value = valueOfPart(call, part);
  if (typeof value === 'string') return value;
  return (isFixedPart(part) ? undefined : rule.members?.[part]) ?? UNKNOWN;
}

/**
 * The tool that a call counts as under a limit. If the limit matches only another segment of the path, it is that
 * segment, so that a caller cannot get a new bucket by varying the others. Likewise, it is the path's prefix if an
 * override names only that. The result is safe to record.
 */
export function countedToolOf(rule: KeyedRule, call: Call): string {
  if (call.path === '' || call.isNamedInBody) return call.tool;
  const segment = countedSegmentOf(rule, call);
  if (segment === call.tool) return segment;
  const recorded = toRecordedName(segment);
  if (recorded === segment) return segment;
  // Overrides are matched against a key, so the key of a redacted segment must match the same glob as the segment.
  const glob = overriddenTools(rule)
    .filter((each) => matchesTool([each], [segment]))
    .reduce((longest, each) => (each.length > longest.length ? each : longest), '*');
  return glob.replace('*', recorded).replaceAll('*', '').replaceAll('?', '_');
}

function countedSegmentOf(rule: KeyedRule, call: Call): string {
  const [tool, { toolNames }, tools] = [writtenToolOf(call), call, rule.match?.tools];
  if (tools !== undefined && !matchesTool(tools, [tool]))
    return toolNames.find((name) => matchesTool(tools, [name])) ?? tool;
  const [prefix = tool] = toolNames;
  if (prefix === tool) return tool;
  const overridden = overriddenTools(rule);
  return matchesTool(overridden, [prefix]) && !matchesTool(overridden, [tool]) ? prefix : tool;
}

function overriddenTools({ overrides = [] }: KeyedRule): string[] {
  return overrides.flatMap(({ key }) => key.tool ?? []);
}

/**
 * Returns an id that is unique among one call's rules. It is the rule id, followed by the rule's list members if it has
 * any.
 */
export function memberIdOf({ id, members }: Pick<LimitRule, 'id' | 'members'>): string {
  return members === undefined ? id : [id, ...Object.values(members)].join('\n');
}

/** Extracts the rule id from a result of `memberIdOf`. */
export function ruleIdOf(memberId: string): string {
  const end = memberId.indexOf('\n');
  return end < 0 ? memberId : memberId.slice(0, end);
}
