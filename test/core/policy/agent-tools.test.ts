import { describe, expect, it } from 'vitest';
import { ToolPolicies } from '../../../core/decide/tool-policies.ts';
import {
  describeGeneralRules,
  fieldsForToolServers,
  warnAboutTools,
} from '../../../core/policy/warnings/tool-warnings.ts';
import { allowsUnder, arriving, fromModel, planOf, policyWith } from '../action/tool-calls.ts';

function none(limit: object): object {
  return { limits: [{ name: 'none', unit: 'Requests', rates: [{ limit: 0, window: '1h' }], ...limit }] };
}

/**
 * Whether the spec denies Bash inside the agent. Also asserts that it denies a direct Bash call, and that responses are
 * inspected only if the result is true.
 */
function holds(spec: object): boolean {
  const allows = allowsUnder(spec);
  expect(allows(arriving('Bash'))).toBe(false);
  const isDenied = !allows(fromModel('Bash'));
  expect(new ToolPolicies(planOf(spec)).readsToolCallsInResponses).toBe(isDenied);
  return isDenied;
}

const when = 'call.agent == "a"';
const AT_MAIL = { tools: ['Bash'], upstreams: ['mail'] };
const AT_ONCE = none({ unit: 'Concurrency', rates: undefined, max: 0, match: { tools: ['Bash'] } });

describe("an agent's built-in tool", () => {
  it.each([
    { restrictedTools: ['ba*'] },
    { restrictedCalls: [{ tools: ['Bash'], when }] },
    none({ match: { tools: ['Bash'] } }),
    none({ unit: 'ToolCalls', match: { tools: ['Bash'] } }),
  ])('is governed by a rule that names it, without a warning: %j', (spec) => {
    expect(holds(spec)).toBe(true);
    expect(warnAboutTools(policyWith(spec))).toEqual([]);
    expect(fieldsForToolServers(policyWith(spec))).toEqual([]);
    expect(describeGeneralRules(policyWith(spec))).toBeUndefined();
  });

  it.each([
    { allowedTools: ['search'] },
    { restrictedTools: ['*'] },
    { restrictedCalls: [{ tools: ['*'], when }] },
    none({ unit: 'ToolCalls' }),
    none({ per: ['tool'] }),
    none({ match: { kinds: ['Tool'] } }),
    none({ match: { tools: ['*'] } }),
  ])(
    'is governed by an all-tools rule unless governAgentTools is Named, and the rule is listed if that field is unset: %j',
    (spec) => {
      const specs = [undefined, 'All', 'Named'].map((governAgentTools) => ({ ...spec, governAgentTools }));
      expect(specs.map(holds)).toEqual([true, true, false]);
      expect(specs.map(policyWith).map(describeGeneralRules)).toEqual([
        expect.stringMatching(/^spec\.\S+ also applies to tools inside the agent/),
        undefined,
        undefined,
      ]);
      expect(specs.map(policyWith).flatMap(warnAboutTools)).toEqual([]);
    },
  );

  it.each([none({}), none({ unit: 'Sessions' }), AT_ONCE])('is never governed by %j', (spec) => {
    expect(holds({ ...spec, governAgentTools: 'All' })).toBe(false);
  });

  it('triggers a warning that a concurrency limit cannot govern it', () => {
    expect(warnAboutTools(policyWith(AT_ONCE))).toEqual([
      expect.stringMatching(/Concurrency cannot measure.*match\.upstreams/),
    ]);
    const meant = none({ unit: 'Concurrency', rates: undefined, max: 0, match: AT_MAIL });
    expect(warnAboutTools(policyWith(meant))).toEqual([]);
    expect(fieldsForToolServers(policyWith(AT_ONCE))).toEqual(['spec.limits[0]']);
  });

  it.each(['call.tool == "Bash"', 'has(call.args.to)'])(
    'triggers a warning that %s alone cannot govern it',
    (when) => {
      const spec = { ...none({ match: { when } }), governAgentTools: 'All' };
      expect(allowsUnder(spec)(fromModel('Bash', { to: 'a' }))).toBe(true);
      expect(warnAboutTools(policyWith(spec))).toEqual([expect.stringContaining('list them in match.tools')]);
      expect(warnAboutTools(policyWith({ ...spec, governAgentTools: 'Named' }))).toEqual([]);
    },
  );

  it.each(['ToolCalls', 'Requests'])(
    "triggers a warning that %s on a server's upstream cannot govern it",
    (unit) => {
      const spec = none({ unit, match: AT_MAIL });
      expect([arriving('Bash'), fromModel('Bash')].map(allowsUnder(spec))).toEqual([false, true]);
      expect(warnAboutTools(policyWith(spec))).toEqual([
        expect.stringContaining('the upstream of their model'),
      ]);
      expect(warnAboutTools(policyWith({ ...spec, governAgentTools: 'Named' }))).toEqual([]);
    },
  );

  it('is not matched by * under Named, even if the rule lists another tool or another policy sets governAgentTools: All', () => {
    const allows = allowsUnder(
      { restrictedTools: ['*', 'a'], governAgentTools: 'Named' },
      { restrictedTools: ['b'], governAgentTools: 'All' },
    );
    expect([fromModel('a'), fromModel('Bash')].map(allows)).toEqual([false, true]);
  });
});

describe('a glob written in another pattern syntax', () => {
  it.each([
    ['restrictedTools', { restrictedTools: ['a', 'delete_.*'] }, '"delete_*"'],
    ['allowedTools', { allowedTools: ['.*read.+'] }, '"*read*"'],
    ['restrictedCalls[0].tools', { restrictedCalls: [{ tools: ['a,b'], when }] }, '"a", "b"'],
    ['limits[0].match.tools', none({ match: { tools: ['a.*,b,'] } }), '"a*", "b"'],
    ['longRunning[0].tools', { longRunning: [{ tools: ['build.*'] }] }, '"build*"'],
  ])('triggers a warning with a fix in %s', (field, spec, meant) => {
    const warnings = warnAboutTools(policyWith({ ...spec, governAgentTools: 'Named' }));
    expect(warnings).toEqual([expect.stringContaining(`spec.${field} contains`)]);
    expect(warnings[0]).toContain(`use ${meant}`);
  });

  it.each([
    ['actions:Push', 'action:Push'],
    ['acton:Push', 'action:Push'],
    ['aciton/sendmail', 'action:SendMail'],
    ['actions:Psuh', 'action:Push'],
    ['github:push', undefined],
    ['actions.list', undefined],
  ])('warns that %s is meant as %s, in a list of tools and in a stop', (tool, meant) => {
    const warnings = warnAboutTools(policyWith({ restrictedTools: [tool], stops: [{ tool }] }));
    expect(warnings.map((text) => /for the action, use "(.*)"/.exec(text)?.[1])).toEqual(
      meant === undefined ? [] : [meant, meant],
    );
  });

  it('triggers no warning for a literal dot', () => {
    const spec = { restrictedTools: ['files.delete', 'github.?*'] };
    expect(warnAboutTools(policyWith(spec))).toEqual([]);
    expect(allowsUnder(spec)(arriving('github.merge'))).toBe(false);
  });
});
