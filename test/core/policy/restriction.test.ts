import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { type Call, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { ToolPolicies } from '../../../core/decide/tool-policies.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { MAX_SOURCE_LENGTH } from '../../../core/policy/when/when.ts';
import { allowsUnder, arriving, deciderOf, fromModel, planOf, requestOf } from '../action/tool-calls.ts';
import { placesOf, withSpec, writtenLimit } from './policies.ts';

const LARGE = { restrictedCalls: [{ tools: ['refund'], when: 'has(call.args.n) && call.args.n > 100' }] };

describe('restrictedCalls', () => {
  it('decides each call by its own arguments', () => {
    const calls = [1, 101, 1].map((n) => arriving('refund', { n }));
    expect([...calls, arriving('other', { n: 101 })].map(allowsUnder(LARGE))).toEqual([
      true,
      false,
      true,
      true,
    ]);
  });

  it.each([{ n: 'many' }, undefined, UNREADABLE_ARGS])(
    'denies a call if the rule cannot be evaluated: %j',
    (args) => {
      expect(allowsUnder(LARGE)({ ...arriving('refund'), args })).toBe(false);
    },
  );

  it.each([
    ['"n" in call.args', false],
    ['call.user == "ci" && has(call.args.n)', true],
  ])('allows unreadable arguments only if the rule does not depend on them: %s', (when, isAllowed) => {
    expect(allowsUnder({ restrictedCalls: [{ tools: ['a'], when }] })(arriving('a', UNREADABLE_ARGS))).toBe(
      isAllowed,
    );
  });

  it.each([
    ['refund', undefined, true],
    ['Bash', UNREADABLE_ARGS, true],
    ['refund', { n: 101 }, false],
    ['delete_file', undefined, false],
  ])('reports when unreadable arguments are the cause: %s %j', (tool, args, isSaid) => {
    const decider = deciderOf({ ...LARGE, restrictedActions: ['DeleteFiles'] });
    const decision = decider.decide(requestOf({ ...arriving(tool), args }), 0);
    expect(decision.kind === 'deny' && decision.denial.detail.includes('without readable arguments')).toBe(
      isSaid,
    );
  });

  it.each([
    [{ n: 101 }, 'restrictedCalls[1] is true'],
    [{ n: 'many' }, 'restrictedCalls[1] cannot be evaluated'],
    [UNREADABLE_ARGS, 'restrictedCalls[1] cannot be evaluated'],
  ])('names the rule that denies %j, and why', (args, cause) => {
    const restrictedCalls = [{ tools: ['refund'], when: 'call.user == "ci"' }, ...LARGE.restrictedCalls];
    const decider = deciderOf({ restrictedCalls });
    // This call has the same chain as the next one.
    decider.decide(requestOf(arriving('refund', { n: 200 })), 0);
    expect(decider.decide(requestOf(arriving('refund', args)), 0)).toMatchObject({
      denial: { detail: expect.stringContaining(cause) },
    });
  });

  it('reports only the rule name when the rule is of maximum length', () => {
    const when = 'call.args.n > 1'.padEnd(MAX_SOURCE_LENGTH);
    const decider = deciderOf({ restrictedCalls: [{ tools: ['a'], when }] });
    expect(decider.decide(requestOf(arriving('a', { n: 2 })), 0)).toMatchObject({
      denial: { detail: expect.stringContaining('(restrictedCalls[0]).') },
    });
  });

  it('only records denials in Shadow mode', () => {
    const decision = deciderOf({ ...LARGE, mode: 'Shadow' }).decide(
      requestOf(fromModel('refund', { n: 101 })),
      0,
    );
    expect(decision).toMatchObject({
      kind: 'allow',
      shadow: { detail: expect.stringContaining('these arguments') },
    });
  });
});

describe('allowedTools', () => {
  it.each(['read', 'mcp__files__*'])("allows an MCP server's tool that is listed as %s", (glob) => {
    const allows = allowsUnder({ allowedTools: [glob], governAgentTools: 'All' });
    expect(allows(fromModel('mcp_files_read'))).toBe(true);
    expect([fromModel('mcp__files__read'), fromModel('mcp__mail__send')].map(allows)).toEqual([true, false]);
  });

  it.each([
    ['mcp', false],
    ['mcp__files__*', true],
  ])(
    'matches an MCP call by its message, and no HTTP path that imitates the MCP name: %s',
    (glob, isAllowed) => {
      const path: Call = {
        ...arriving('read'),
        kind: 'HTTP',
        toolNames: ['read', 'mcp__files__read', 'mcp'],
      };
      expect([{ ...path, isNamedInBody: true }, path].map(allowsUnder({ allowedTools: [glob] }))).toEqual([
        isAllowed,
        false,
      ]);
    },
  );
});

describe('policy lookup before a tool is called', () => {
  it('restricts a tool only if an enforced policy denies all calls to it, and hides it only with hideRestrictedTools', () => {
    const hiding = { ...LARGE, restrictedActions: ['DeleteFiles'], hideRestrictedTools: true };
    const tools = new ToolPolicies(
      planOf({ restrictedTools: ['delete_*'] }, hiding, { restrictedTools: ['Read'], mode: 'Shadow' }),
    );
    const hidden = ['delete_file', 'delete_row', 'Bash', 'refund', 'Read'].map(
      (name) => tools.restrictionOf(fromModel(name))?.hides,
    );
    expect(hidden).toEqual([true, false, undefined, undefined, undefined]);
  });

  it.each([
    ['call.args.n > 1', 'Enforce', true, true],
    ['call.tool == "a"', 'Shadow', true, false],
    ['call.user == "args"', 'Enforce', false, false],
  ])(
    'detects whether `%s` in %s mode requires reading request bodies',
    (when, mode, hasToolRules, hasEnforcedToolRules) => {
      const tools = new ToolPolicies(planOf({ mode, limits: [writtenLimit({ match: { when } })] }));
      expect(tools).toMatchObject({ hasToolRules, hasEnforcedToolRules });
    },
  );

  it('uses the shortest wait and longest retention of enforced longRunning rules', () => {
    const longRunning = [{ tools: ['build_*'] }, { tools: ['*_report'], after: '5s', resultTTL: '1m' }];
    const tools = new ToolPolicies(
      planOf({ longRunning }, { longRunning: [{ tools: ['*'] }], mode: 'Shadow' }),
    );
    expect(tools.longRunningOf(['build_report'])).toEqual({ afterMs: 5_000, resultTtlMs: 3_600_000 });
    expect(tools.longRunningOf(['search'])).toBeUndefined();
  });
});

it('reports each invalid tool rule at its path', () => {
  const spec = {
    restrictedCalls: [{ tools: ['a'], when: 'call.nothing' }],
    restrictedActions: ['SendMail', 'SendMail'],
    longRunning: [{ tools: ['a'], after: '2h', resultTTL: '0s' }],
  };
  expect(placesOf(parsePolicy(withSpec(spec)))).toEqual([
    'spec.restrictedCalls[0].when',
    'spec.restrictedActions[1]',
    'spec.longRunning[0].after',
    'spec.longRunning[0].resultTTL',
  ]);
});

describe.each([
  ['for a built-in tool', fromModel],
  ['for a tool server', arriving],
])('examples/policies/mail.yaml %s', (_name, callOf) => {
  const { spec } = parse(
    readFileSync(new URL('../../../examples/policies/mail.yaml', import.meta.url), 'utf8'),
  );
  const to = 'ann@example.com';

  it('allows five emails an hour to the company domain, and does not count denied ones', () => {
    const allows = allowsUnder(spec);
    const sends = (args: Call['args']): boolean => allows(callOf('mcp__mail__send_email', args));
    const foreign = [
      { to: 'x@other.test' },
      { to: `x@other.test,${to}` },
      { to, bcc: 'x@other.test' },
      { to: ['x'] },
      {},
    ];
    expect(foreign.filter(sends)).toEqual([]);
    expect(Array(6).fill({ to }).map(sends)).toEqual([true, true, true, true, true, false]);
  });

  it.each(['cc', 'bcc'])('allows an empty %s field, and denies one with an outside recipient', (copy) => {
    const decide = (value: unknown) =>
      deciderOf(spec).decide(requestOf(callOf('send_email', { to, [copy]: value })), 0);
    for (const nobody of [null, '', []]) expect(decide(nobody).kind).toBe('allow');
    for (const other of ['x@other.test', ['x@other.test'], 'x'.repeat(300)])
      expect(decide(other)).toMatchObject({ denial: { detail: expect.stringContaining('is true') } });
    expect(decide({ address: 'x@other.test' }).kind).toBe('deny');
  });
});

it.each(['docs/guides/deny-tools.md', 'examples/policies/mail.yaml'])(
  'the policy in %s denies an external address that is hidden before an allowed address',
  (file) => {
    const text = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
    const allows = allowsUnder(parse(/```yaml\n(.*?)```/s.exec(text)?.[1] ?? text).spec);
    const sends = (to: string): boolean => allows(fromModel('send_email', { to }));
    expect([...',; <(:\t\r\n'].filter((between) => sends(`x@other.test${between}a@example.com`))).toEqual([]);
    expect(sends('a@example.com')).toBe(true);
  },
);

it.each([
  ['no-env.yaml', ['cat .env', 'source ./.env.local'], ['grep -r process.env src', 'ls']],
  [
    'no-destroy.yaml',
    ['terraform destroy', 'terraform -chdir=prod apply -destroy'],
    ['terraform plan', 'ls'],
  ],
])("the manual's %s denies only the shell commands that it is meant to", (file, denied, allowed) => {
  const guide = readFileSync(new URL('../../../docs/guides/deny-tools.md', import.meta.url), 'utf8');
  const policy = /```yaml\n(.*?)```/s.exec(guide.slice(guide.indexOf(file)))?.[1] ?? '';
  const allows = allowsUnder(parse(policy).spec);
  expect([...denied, ...allowed].filter((command) => allows(fromModel('Bash', { command })))).toEqual(
    allowed,
  );
});
