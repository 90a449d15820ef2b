// Limits on claims that are lists, in one process.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { toBudgetQuestion } from '../../../core/approvals/budget-question.ts';
import { type Call, UNKNOWN } from '../../../core/call/call.ts';
import { type ClaimGap, ClaimList, MAX_COMBINATIONS } from '../../../core/call/claim-list.ts';
import { parseCallKeys } from '../../../core/call/custom-parts.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { bucketIdOf, toPayerCall } from '../../../core/decide/payer-call.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { coversKeys } from '../../../core/stops/key-globs.ts';
import { costOf, createCall, createRule, withOverrides } from '../sample-rules.ts';
import { budgetOf } from './crashing-process.ts';
import { allowedOf, createDecider, tokenRequest } from './obedient-callers.ts';

const GROUPS = 'claim:groups';
const per = [GROUPS] as const;

/** The value that a sidecar gives to a claim with these members. */
function listOf(members: readonly string[], gap?: ClaimGap): string | ClaimList {
  const sorted = [...new Set(members)].sort();
  return gap === undefined && sorted.length < 2 ? (sorted[0] ?? UNKNOWN) : new ClaimList(sorted, gap, 'x');
}

const callOf = (members: readonly string[], gap?: ClaimGap): Call =>
  createCall({ keys: { [GROUPS]: listOf(members, gap) } });
const numbered = (count: number): string[] => Array.from({ length: count }, (_, at) => `g${at}`);
const decide = (decider: Decider, call: Call) => decider.decide(tokenRequest(1, 0, { call }), 0);
const allows = (decider: Decider, ...members: string[]) => decide(decider, callOf(members)).kind === 'allow';

describe('list claims with random policies and calls', () => {
  const NAMES = ['a', 'b', 'c', 'team-x', 'team-y'];
  const name = fc.constantFrom(...NAMES);
  const members = fc.uniqueArray(name, { minLength: 1 });
  const limit = fc.record({
    amount: fc.nat(4),
    isPer: fc.boolean(),
    glob: fc.option(fc.constantFrom('a', 'team-*', '*'), { nil: undefined }),
    when: fc.option(fc.tuple(fc.constantFrom('==', '!='), name), { nil: undefined }),
    override: fc.option(fc.tuple(name, fc.nat(6)), { nil: undefined }),
  });
  type Limit = typeof limit extends fc.Arbitrary<infer Value> ? Value : never;
  const limits = fc.array(limit, { minLength: 1, maxLength: 3 });
  const history = fc.array(members, { maxLength: 12, size: 'max' });

  function toRule({ amount, isPer, glob, when, override }: Limit, at: number): LimitRule {
    const match = {
      ...(glob && { keys: { [GROUPS]: [glob] } }),
      ...(when && { when: `call.keys["${GROUPS}"] ${when[0]} "${when[1]}"` }),
    };
    const rule = createRule({ limit: `l${at}`, per: isPer ? per : [], match, shape: budgetOf(amount) });
    return isPer && override ? withOverrides(rule, [{ [GROUPS]: override[0] }, override[1]]) : rule;
  }

  /** The reference model: the buckets of a call under one limit, each with its amount. */
  function bucketsOf({ amount, isPer, glob, when, override }: Limit, groups: string[]): [string, number][] {
    const isMatched = (group: string) =>
      glob === undefined || new RegExp(`^${glob.replace('*', '.*')}$`).test(group);
    const isTrue = (group: string) => when === undefined || (group === when[1]) === (when[0] === '==');
    if (!isPer) return groups.some(isMatched) && groups.some(isTrue) ? [['', amount]] : [];
    return groups
      .filter((group) => isMatched(group) && isTrue(group))
      .map((group) => [group, override?.[0] === group ? override[1] : amount]);
  }

  it('a call is charged to the buckets of all selected list members or to none of them', async () => {
    await fc.assert(
      fc.property(limits, history, (written, calls) => {
        const decider = createDecider(written.map(toRule));
        const used = new Map<string, number>();
        for (const groups of calls) {
          const buckets = written.flatMap((each, at) =>
            bucketsOf(each, groups).map(([group, amount]) => ({ id: `${at}/${group}`, amount })),
          );
          const fits = buckets.every(({ id, amount }) => (used.get(id) ?? 0) < amount);
          expect(allows(decider, ...groups)).toBe(fits);
          for (const { id } of buckets) used.set(id, (used.get(id) ?? 0) + Number(fits));
        }
      }),
      { numRuns: 300 },
    );
  });

  it('joining more groups never turns a denial into an allow, even if the token omits the groups claim', async () => {
    const joined = fc.oneof(
      members.map((more) => (own: string[]) => callOf([...own, ...more])),
      fc
        .constantFrom(200, MAX_COMBINATIONS)
        .map((count) => (own: string[]) => callOf([...own, ...numbered(count)])),
      fc.constant((own: string[]) => callOf(own, 'unreadable')),
      fc.constant(() => callOf([], 'omitted')),
    );
    let denials = 0;
    await fc.assert(
      fc.property(limits, history, members, joined, (written, calls, own, join) => {
        const decider = createDecider(written.map(toRule));
        for (const groups of calls) allows(decider, ...groups);
        // No limit is above 6, so six calls exhaust any limit that applies to the user.
        for (let made = 0; made < 6; made++) allows(decider, ...own);
        if (allows(decider, ...own)) return;
        denials += 1;
        expect(decide(decider, join(own)).kind).toBe('deny');
      }),
      { numRuns: 500 },
    );
    expect(denials).toBeGreaterThan(250);
  });
});

describe('a limit keyed by a list claim', () => {
  const ONE_EACH = createRule({ per, shape: budgetOf(1) });

  it('has one bucket for all users without groups', () => {
    const decider = createDecider([ONE_EACH]);
    expect([allows(decider), allows(decider), allows(decider, 'a', 'b')]).toEqual([true, false, true]);
  });

  it('charges each of 200 groups, and names the exhausted group in a denial', () => {
    const decider = createDecider([ONE_EACH]);
    expect(allows(decider, ...numbered(200))).toBe(true);
    expect(numbered(200).filter((group) => allows(decider, group))).toEqual([]);
    expect(decide(decider, callOf(['fresh', 'g7']))).toMatchObject({
      denial: { violations: [{ members: { [GROUPS]: 'g7' } }] },
    });
  });

  it('charges each combination of members from two lists, and denies a call with too many combinations', () => {
    const decider = createDecider([createRule({ per: [GROUPS, 'claim:roles'], shape: budgetOf(1) })]);
    const both = (groups: string[], roles: string[]) =>
      decide(decider, createCall({ keys: { [GROUPS]: listOf(groups), 'claim:roles': listOf(roles) } }));
    expect(allowedOf(both(['a', 'b'], ['r', 's'])).chain.rows).toHaveLength(4);
    expect(both(['b'], ['s']).kind).toBe('deny');
    expect(both(numbered(200), numbered(200))).toMatchObject({
      denial: { reason: 'IDENTITY_INVALID', detail: expect.stringContaining('more than 256 values') },
    });
    expect(decider.counts.keys.trusted).toBe(5);
  });

  it('denies only matching calls when the claim is omitted, and only records the denial in Shadow mode', () => {
    const dollars = createRule({ per, unit: 'USD', shape: budgetOf(5) });
    const call = callOf([], 'omitted');
    const paid = tokenRequest(1, 0, { call, cost: costOf({ USD: 1 }) });
    expect(decide(createDecider([dollars]), call).kind).toBe('allow');
    expect(createDecider([dollars]).decide(paid, 0)).toMatchObject({
      denial: { reason: 'IDENTITY_INVALID' },
    });
    expect(createDecider([{ ...dollars, shadow: true }]).decide(paid, 0)).toMatchObject({
      kind: 'allow',
      shadow: { reason: 'IDENTITY_INVALID' },
    });
  });

  it('limits the number of buckets, and charges the overflow bucket once for all members that share it', () => {
    const decider = new Decider({ maxBuckets: 3, maxKeysPerAgent: 3, maxChains: 100 });
    decider.apply({ revision: 1, rules: [createRule({ per, shape: budgetOf(2) })], tools: [] }, 0);
    expect([allows(decider, ...numbered(200)), allows(decider, 'x', 'y'), allows(decider, 'z')]).toEqual([
      true,
      true,
      false,
    ]);
    expect(decider.counts).toMatchObject({ keys: { trusted: 3 }, overflow: { trusted: 1 } });
  });

  it('reserves at the owner for every list member, even for members that share a local overflow bucket', () => {
    const decider = new Decider({ maxBuckets: 1, maxKeysPerAgent: 3, maxChains: 100 });
    decider.apply({ revision: 1, rules: [{ ...ONE_EACH, shared: true }], tools: [] }, 0);
    expect(decide(decider, callOf(['a', 'b', 'c']))).toMatchObject({
      kind: 'needs-owner',
      rules: ['a', 'b', 'c'].map((group) => ({ members: { [GROUPS]: group } })),
    });
  });

  it('evaluates its member-selecting expression again for each call', () => {
    const when = `call.keys["${GROUPS}"] == call.path`;
    const decider = createDecider([{ ...ONE_EACH, match: { when } }]);
    const kinds = ['a', 'b', 'b'].map((path) => decide(decider, { ...callOf(['a', 'b']), path }).kind);
    expect(kinds).toEqual(['allow', 'allow', 'deny']);
  });

  it('requests approval for the list member whose budget is exhausted', () => {
    const rule = { ...ONE_EACH, needsApproval: true } as const;
    const decider = createDecider([rule]);
    decider.settle(allowedOf(decide(decider, callOf(['b']))).reservation, undefined, 0);
    const call = callOf(['a', 'b']);
    const decision = decide(decider, call);
    const question = decision.kind === 'deny' && toBudgetQuestion([rule], call, decision.denial, 0);
    expect(question).toMatchObject({ budget: { key: ['trusted', '', 'b'] } });
  });

  it('charges the groups of a stored payer even if the current caller is not in those groups', () => {
    const decider = createDecider([ONE_EACH]);
    const call = callOf(['a', 'b']);
    const charged = allowedOf(decide(decider, call)).chain.rules.map((rule) => bucketIdOf(rule, call));
    const keys = parseCallKeys(JSON.parse(JSON.stringify(callOf(['b', 'c']).keys)));
    const paid = toPayerCall(call, { ...call, keys, podSession: false }, [ONE_EACH], new Set(charged));
    expect(allowedOf(decide(decider, paid)).chain.rules).toMatchObject([{ members: { [GROUPS]: 'c' } }]);
  });
});

it('a stop applies to a list claim that has a matching member or is not fully known', () => {
  const calls = [callOf(['a', 'b']), callOf(['a', 'c']), callOf([], 'omitted'), callOf(['a'], 'unreadable')];
  expect(calls.map(({ keys }) => coversKeys({ key: `${GROUPS}=b` }, keys))).toEqual([
    true,
    false,
    true,
    true,
  ]);
});
