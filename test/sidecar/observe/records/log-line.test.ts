import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createDecisionIds } from '../../../../sidecar/call/decision-id.ts';
import { LogFormat } from '../../../../sidecar/observe/records/log-format.ts';
import { type DecisionLine, parseLogLine } from '../../../../sidecar/observe/records/log-line.ts';
import { CALL, DENIAL, decisionOf, settlementOf, VIOLATION } from './log-samples.ts';

const ID = createDecisionIds(1_764_000_000_000, 7).next();

describe('a decision log line', () => {
  it('contains the caller, the call, and the limit with its amounts', () => {
    const line = new LogFormat().decision(
      decisionOf(ID, {
        outcome: 'deny',
        denial: DENIAL,
        tightest: undefined,
        waited: { heldMs: 250, askedMs: 3 },
      }),
    );
    expect(line.endsWith('}\n')).toBe(true);
    expect(JSON.parse(line)).toEqual({
      event: 'decision',
      id: ID,
      ts: 1_764_000_000_000,
      revision: 12,
      outcome: 'deny',
      class: 'THROTTLED',
      reason: 'TOKEN_RATE_EXCEEDED',
      policy: '',
      detail: 'tokens are used up',
      tenant: 'agents',
      agent: 'reviewer',
      user: 'ann@example.com',
      userVerified: false,
      session: 's-1',
      pod: 'reviewer-7d5b9c',
      kind: 'LLM',
      upstream: 'openai',
      model: 'gpt-4o',
      tool: 'unknown',
      waitMs: 7_412,
      heldMs: 250,
      askedMs: 3,
      outputCap: 0,
      limits: [
        {
          revision: 3,
          namespace: 'agents',
          policy: 'code-review',
          limit: 'tokens-per-user',
          unit: 'TotalTokens',
          per: 'user,model',
          quota: 10_000,
          windowSeconds: 3_600,
          period: '',
          remaining: 12,
          requested: 500,
        },
      ],
    });
  });

  it.each([
    { what: 'the tightest limit of an allowed call', change: {}, limits: 1 },
    { what: 'no limit if none matched', change: { tightest: undefined }, limits: 0 },
    {
      what: 'no limit if none caused the denial',
      change: { denial: { ...DENIAL, violations: [] } },
      limits: 0,
    },
    {
      what: 'both violated limits',
      change: { denial: { ...DENIAL, violations: Array(2).fill(VIOLATION) } },
      limits: 2,
    },
    {
      what: 'at most eight limits',
      change: { denial: { ...DENIAL, violations: Array(50).fill(VIOLATION) } },
      limits: 8,
    },
  ])('contains $what', ({ change, limits }) => {
    const line = parseLogLine(new LogFormat().decision(decisionOf(ID, change)));
    expect(line?.event === 'decision' && line.limits).toHaveLength(limits);
  });

  it('truncates caller-supplied values and keeps them on one line', () => {
    const call = {
      ...CALL,
      user: `a"\\\n\u001b[2J${'u'.repeat(500)}`,
      session: 's'.repeat(500),
      model: 'é'.repeat(500),
    };
    const line = new LogFormat().decision(decisionOf(ID, { call }));
    // The cast is safe because the test wrote a decision.
    const parsed = parseLogLine(line) as DecisionLine;
    expect(line.indexOf('\n')).toBe(line.length - 1);
    expect(parsed.user).toMatch(/^a"\\\[2Ju+…$/);
    expect([parsed.user.length, parsed.session.length, parsed.model.length]).toEqual([64, 64, 128]);
  });

  it("never contains a call's URL paths", () => {
    const call = { ...CALL, toolNames: ['v1', 'secret-segment'] };
    expect(new LogFormat().decision(decisionOf(ID, { call }))).not.toContain('secret-segment');
  });

  it('stays below 16 KiB, whatever callers send', () => {
    const wide = '東'.repeat(1_000);
    const call = {
      ...CALL,
      tenant: wide,
      agent: wide,
      user: wide,
      session: wide,
      tool: wide,
      model: wide,
      upstream: wide,
      pod: wide,
    };
    const policy = { namespace: wide, name: wide, revision: 1 };
    const violations = Array(50).fill({ ...VIOLATION, policy, limit: wide });
    const line = new LogFormat().decision(decisionOf(ID, { call, denial: { ...DENIAL, violations } }));
    expect(Buffer.byteLength(line)).toBeLessThan(16_384);
    expect(parseLogLine(line)?.id).toBe(ID);
  });

  it('encodes a string the same way after thousands of other strings have been encoded', () => {
    const format = new LogFormat();
    const first = format.decision(decisionOf(ID));
    for (let n = 0; n < 3_000; n += 1)
      format.decision(decisionOf(ID, { call: { ...CALL, user: `user-${n}` } }));
    expect(format.decision(decisionOf(ID))).toBe(first);
  });
});

describe('a settlement log line', () => {
  it('contains the used and charged amounts', () => {
    expect(JSON.parse(new LogFormat().settlement(settlementOf(ID, { estimated: true })))).toEqual({
      event: 'settle',
      id: ID,
      ts: 1_764_000_000_900,
      outcome: 'ok',
      status: 200,
      reason: '',
      inputTokens: 812,
      cacheReadTokens: 100,
      cacheWriteTokens: 7,
      outputTokens: 120,
      costMicros: 1_234,
      estimated: true,
      cut: false,
      durationMs: 843,
      origin: 'upstream',
    });
  });

  it('stays parsable even if a number is invalid', () => {
    const line = new LogFormat().settlement(settlementOf(ID, { costMicros: Number.NaN, durationMs: 1 / 0 }));
    expect(parseLogLine(line)).toMatchObject({ costMicros: -1, durationMs: -1 });
  });
});

describe('reading a line', () => {
  const decision = new LogFormat().decision(decisionOf(ID));
  const settlement = new LogFormat().settlement(settlementOf(ID));

  it('round-trips any strings', async () => {
    const anyText = fc
      .array(fc.integer({ min: 0, max: 0xffff }))
      .map((units) => String.fromCharCode(...units));
    await fc.assert(
      fc.property(anyText, anyText, (user, model) => {
        const line = new LogFormat().decision(decisionOf(ID, { call: { ...CALL, user, model } }));
        // JSON.parse is the reference model.
        expect(parseLogLine(line)).toEqual(JSON.parse(line));
      }),
    );
  });

  it("skips a log collector's prefix", () => {
    expect(parseLogLine(`2026-11-24T10:00:00Z stdout F ${decision}`)?.id).toBe(ID);
  });

  it.each([
    ['nothing', ''],
    ['another log line', '{"level":"info","msg":"started"}'],
    ['a truncated line', decision.slice(0, -20)],
    ['a line without an id', decision.replace(ID, '')],
    ['an invalid id', decision.replace(ID, 'ID')],
    ['another event', decision.replace('"decision"', '"hold"')],
    ['a string in place of a number', decision.replace('"waitMs":0', '"waitMs":"0"')],
    ['an out-of-range number', decision.replace('"waitMs":0', '"waitMs":1e999')],
    ['limits that are not a list', decision.replace(/"limits":.*/, '"limits":{}}')],
    ['a limit without its amounts', decision.replace('"quota":10000,', '')],
    ['a settlement without its tokens', settlement.replace('"outputTokens":120,', '')],
    ['a list', '[]'],
    ['null', 'null'],
  ])('rejects %s', (_, line) => {
    expect(parseLogLine(line)).toBeUndefined();
  });

  it('drops unknown fields and control characters', () => {
    const edited = decision.replace('"reviewer"', '"\\u001b[2Jreviewer","prompt":"my prompt"');
    expect(parseLogLine(edited)).toEqual({ ...JSON.parse(decision), agent: '[2Jreviewer' });
  });

  it('never throws', async () => {
    await fc.assert(fc.property(fc.string(), (text) => parseLogLine(text) === undefined));
    await fc.assert(fc.property(fc.json(), (text) => parseLogLine(text) === undefined));
  });
});
