import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { check } from '../../../cli/policy/check.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball } from '../flyball.ts';
import { invoke } from '../invoke.ts';

const GOOD = policyOf(['{name: calls, unit: Requests, rates: [{limit: 10, window: 1m}]}']);
const BROKEN = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: broken}
spec:
  limits:
  - name: tokens
    unit: outputTokens
    rates:
    - {limit: 10k, window: 1x}
  priority: Medium
`;

let folder: Folder;
beforeAll(() => {
  folder = createFolder({
    'good.yaml': GOOD,
    'ask.yaml': policyOf(
      ['{name: slots, unit: Concurrency, max: 1}'],
      `  restrictedTools: [DeleteFiles, "actions:Push", push_all]
  requireApproval: [{tools: ["action:push", pay]}, {tools: [send], when: call.hasUnknownAddress}]\n`,
    ),
    'endpoint.yaml': policyOf(['{name: slots, unit: Concurrency, max: 1}'], '  allowedTools: [mcp]\n'),
    'broken.yaml': BROKEN,
    'syntax.yaml': 'kind: [unclosed\n',
  });
});
afterAll(() => folder.remove());

describe('flyball check', () => {
  it('says what needs approval, and warns about tool names that were probably meant as actions', async () => {
    const { code, out } = await invoke(check, [folder.pathOf('ask.yaml')]);
    expect(code).toBe(0);
    expect(out).toContain('test requires approval for action:Push, pay\n');
    expect(out).toContain('test requires approval for send, if call.hasUnknownAddress\n');
    expect(out.match(/"\S+", which is the name of a tool[^;]*/g)).toEqual([
      '"DeleteFiles", which is the name of a tool: for the action, use "action:DeleteFiles"',
      '"actions:Push", which is the name of a tool: for the action, use "action:Push"',
    ]);
  });

  it("warns that an MCP server's path allows none of its tools", async () => {
    const { out } = await invoke(check, [folder.pathOf('endpoint.yaml')]);
    expect(out).toContain(
      'contains "mcp", which allows no MCP tool: for all tools of a server, use "mcp__NAME__*"',
    );
  });

  it('accepts valid policies with exit code 0', async () => {
    const end = await flyball(['check', folder.pathOf('good.yaml')]);
    expect([end.code, end.out, end.err]).toEqual([
      0,
      expect.stringMatching(
        / allows up to 20 requests within 1m: .*\nFor a hard cap, add strict: true .*\n.*good.yaml: 1 policy with 1 limit, valid\n$/,
      ),
      '',
    ]);
  });

  it('prints the maximum that each rate allows in one window', async () => {
    const limits = [
      '{name: a, unit: USD, rates: [{limit: "5.00", window: 1h, burst: "1.00"}]}',
      '{name: b, unit: Requests, rates: [{limit: 60, window: 1m, strict: true}, {limit: 500, window: 90m, strict: true}]}',
      '{name: c, unit: Sessions, rates: [{limit: 2, window: 1m}]}',
      '{name: d, mode: Shadow, unit: Requests, rates: [{limit: 60, window: 1m, strict: true}]}',
    ];
    folder.write('rates.yaml', policyOf(limits));
    const { out } = await invoke(check, [folder.pathOf('rates.yaml')]);
    expect(out.match(/\w allows .*/g)).toEqual([
      'a allows up to $6.00 within 1h: a burst of $1.00, plus $5.00 as it refills; calls that cost more than they reserve can exceed this, and the excess becomes debt',
      'b allows at most 60 requests in any 1m',
      'b allows at most 500 requests in any 1h30m: a burst of 100 requests, plus 400 requests as it refills',
    ]);
  });

  it('names a policy that relies on the default of governAgentTools, and still exits with 0', async () => {
    folder.write('tools.yaml', GOOD.replace('spec:', 'spec:\n  allowedTools: [search]'));
    const end = await flyball(['check', folder.pathOf('tools.yaml')]);
    expect(end.code).toBe(0);
    expect(end.out).toMatch(
      /^warning: policy \S+: spec\.allowedTools also applies .*governAgentTools: Named to exempt .*\n(?:.*\n)*.*: 1 policy with 1 limit, valid\n$/,
    );
  });

  it('names a policy without the namespace default', async () => {
    folder.write('domains.yaml', `${GOOD}  knownDomains: [com]\n`);
    const { out } = await invoke(check, [folder.pathOf('domains.yaml')]);
    expect(out).toContain('warning: test: spec.knownDomains contains "com"');
  });

  it('reports all problems with file, line, path, value and fix, and exits with 1', async () => {
    const end = await flyball(['check', folder.pathOf('broken.yaml')]);
    expect(end.code).toBe(1);
    const lines = end.out.trimEnd().split('\n');
    expect(lines).toHaveLength(4);
    expect(lines[0]).toMatch(/broken\.yaml:7: spec\.limits\[0\]\.unit = "outputTokens": .*OutputTokens/);
    expect(lines[1]).toMatch(/broken\.yaml:9: spec\.limits\[0\]\.rates\[0\]\.window = "1x": /);
    expect(lines[2]).toMatch(/broken\.yaml:10: spec\.priority = "Medium": .*one of Critical/);
    expect(lines[3]).toBe('3 problems');
  });

  it('reports the location of a YAML syntax error', async () => {
    const end = await flyball(['check', folder.pathOf('syntax.yaml')]);
    expect([
      end.code,
      /syntax\.yaml:\d+: is not valid YAML: .* at line \d+, column \d+$/m.test(end.out),
    ]).toEqual([1, true]);
  });

  it('prints no terminal control or bidirectional override characters', async () => {
    folder.write('hostile.yaml', 'metadata: {name: "\\u009b2J\\u202ex"}\n"\\u009b2J": 1\n');
    const end = await flyball(['check', folder.pathOf('hostile.yaml')]);
    expect(end.out).toContain('hostile.yaml:1: metadata.name = "2Jx"');
    expect(end.out).not.toMatch(/[\u0080-\u009f\u202e]/);
  });

  it('detects duplicate policy names in a directory', async () => {
    const twice = createFolder({
      'a.yaml': GOOD,
      'b.yaml': GOOD,
    });
    const end = await flyball(['check', twice.path]);
    twice.remove();
    expect([end.code, /b\.yaml:\d+: metadata/.test(end.out)]).toEqual([1, true]);
  });

  it('reads standard input, and prints JSON', async () => {
    const good = await flyball(['check', '-', '--json'], { input: GOOD });
    const policies = [{ namespace: 'default', name: 'test', limits: 1 }];
    expect([good.code, JSON.parse(good.out)]).toEqual([
      0,
      { valid: true, results: [{ paths: ['<stdin>'], valid: true, policies, problems: [], warnings: [] }] },
    ]);
    const file = folder.pathOf('broken.yaml');
    const broken = await flyball(['check', '--json', file]);
    expect([broken.code, JSON.parse(broken.out).valid]).toEqual([1, false]);
    expect(JSON.parse(broken.out).results[0].problems[2]).toEqual({
      file,
      line: 10,
      field: 'spec.priority',
      value: '"Medium"',
      message: expect.stringContaining('one of Critical'),
    });
  });

  it('checks each PATH separately, and all of --policies together', async () => {
    folder.write('same,name.yaml', GOOD);
    const [a, b] = [folder.pathOf('good.yaml'), folder.pathOf('same,name.yaml')];
    expect((await flyball(['check', a, b])).code).toBe(0);
    const together = await flyball(['check', '--policies', a, '--policies', b]);
    expect([together.code, together.out]).toEqual([
      1,
      expect.stringMatching(/same,name\.yaml:3: .*good\.yaml:3: policy names must be unique/),
    ]);
  });

  it('reports an empty directory', async () => {
    const empty = createFolder();
    const end = await flyball(['check', empty.path]);
    empty.remove();
    expect([end.code, end.out.includes('contains no .yaml, .yml or .json files')]).toEqual([1, true]);
  });
});
