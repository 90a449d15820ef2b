import { describe, expect, it } from 'vitest';
import { fieldsForToolServers, warnAboutTools } from '../../../core/policy/tool-warnings.ts';
import { ToolPolicies } from '../../../core/tools/tool-policies.ts';
import { allowsUnder, arriving, fromModel, planOf, policyWith } from './tool-calls.ts';

function none(limit: object): object {
  return { limits: [{ name: 'none', unit: 'Requests', rates: [{ limit: 0, window: '1h' }], ...limit }] };
}

/** Does it deny Bash inside the agent? It denies one that arrives, and answers are read only where it does. */
function holds(spec: object): boolean {
  const allows = allowsUnder(spec);
  expect(allows(arriving('Bash'))).toBe(false);
  const isDenied = !allows(fromModel('Bash'));
  expect(new ToolPolicies(planOf(spec)).seesModelTools).toBe(isDenied);
  return isDenied;
}

const when = 'call.agent == "a"';
const AT_ONCE = none({ unit: 'Concurrency', rates: undefined, max: 0, match: { tools: ['Bash'] } });

describe('a tool inside the agent', () => {
  it.each([
    { restrictedTools: ['ba*'] },
    { restrictedCalls: [{ tools: ['Bash'], when }] },
    none({ match: { tools: ['Bash'] } }),
    none({ unit: 'ToolCalls', match: { tools: ['Bash'] } }),
  ])('is under a rule that names it, without a warning: %j', (spec) => {
    expect(holds(spec)).toBe(true);
    expect(warnAboutTools(policyWith(spec))).toEqual([]);
    expect(fieldsForToolServers(policyWith(spec))).toEqual([]);
  });

  it.each([
    { allowedTools: ['search'] },
    { restrictedTools: ['*'] },
    { restrictedCalls: [{ tools: ['*'], when }] },
    none({ unit: 'ToolCalls' }),
    none({ per: ['tool'] }),
    none({ match: { kinds: ['Tool'] } }),
    none({ match: { tools: ['*'] } }),
  ])('is under a rule for all tools only with governAgentTools: All, which is said until the policy chooses: %j', (spec) => {
    expect([holds(spec), holds({ ...spec, governAgentTools: 'All' })]).toEqual([false, true]);
    expect(warnAboutTools(policyWith(spec))).toEqual([
      expect.stringContaining('with governAgentTools: All it would'),
    ]);
    expect(warnAboutTools(policyWith({ ...spec, governAgentTools: 'Named' }))).toEqual([]);
  });

  it.each([none({}), none({ unit: 'Sessions' }), AT_ONCE])('is never under %j', (spec) => {
    expect(holds({ ...spec, governAgentTools: 'All' })).toBe(false);
  });

  it('is said to be out of reach of a concurrency limit that names it', () => {
    expect(warnAboutTools(policyWith(AT_ONCE))).toEqual([expect.stringContaining('Concurrency cannot see')]);
    expect(fieldsForToolServers(policyWith(AT_ONCE))).toEqual(['spec.limits[0]']);
  });

  it.each(['call.tool == "Bash"', 'has(call.args.to)'])('is said to be out of reach of %s alone', (when) => {
    const spec = { ...none({ match: { when } }), governAgentTools: 'All' };
    expect(allowsUnder(spec)(fromModel('Bash', { to: 'a' }))).toBe(true);
    expect(warnAboutTools(policyWith(spec))).toEqual([expect.stringContaining('name them in match.tools')]);
    expect(warnAboutTools(policyWith({ ...spec, governAgentTools: 'Named' }))).toEqual([]);
  });

  it('is not under * because of a name beside it, or because another policy says All', () => {
    const allows = allowsUnder(
      { restrictedTools: ['*', 'a'] },
      { restrictedTools: ['b'], governAgentTools: 'All' },
    );
    expect([fromModel('a'), fromModel('Bash')].map(allows)).toEqual([false, true]);
  });
});
