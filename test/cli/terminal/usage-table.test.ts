import { describe, expect, it } from 'vitest';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { renderUsageTable } from '../../../cli/terminal/usage-table.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';

const ROW = {
  agent: 'coder',
  upstream: 'openai',
  subject: 'gpt-5-mini',
  admitted: 12,
  held: 3,
  heldMs: 900,
  refused: 7,
  refusals: { THROTTLED: 7 },
  wouldRefuse: 0,
  inputTokens: 1234,
  outputTokens: 56,
  spendMicros: 421_000,
} as const;

describe('the usage table', () => {
  it('marks costs at a reseller without prices as list-price equivalents', () => {
    expect(renderUsageTable([{ ...ROW, upstream: 'featherless' }])).toContain(
      'at featherless is a list-price equivalent: its own prices are unknown',
    );
  });

  it('marks subscription costs as list-price equivalents', () => {
    expect(
      renderUsageTable([ROW, { ...ROW, upstream: 'chatgpt', subscriptionMicros: ROW.spendMicros }]),
    ).toContain('$0.42 at chatgpt is a list-price equivalent');
    expect(renderUsageTable([ROW, { ...ROW, upstream: 'chatgpt' }])).not.toContain('list-price');
  });

  it('shows the cached input percentage after a cache hit, and "unknown" for estimates', () => {
    const rows = [
      { ...ROW, cacheReadTokens: 1_233 },
      { ...ROW, cacheUnknownTokens: ROW.inputTokens },
      ROW,
      { ...ROW, inputTokens: 0 },
    ];
    const [head = '', , ...lines] = renderUsageTable(rows).trimEnd().split('\n');
    const end = head.indexOf(' cached') + ' cached'.length;
    const cells = lines.map((line) => line.slice(end - 'unknown'.length, end).trim());
    expect(cells).toEqual(['99 %', 'unknown', '0 %', '', '~49 %']);
  });

  it('has a column for every figure, with text left-aligned and numbers right-aligned', () => {
    expect(renderUsageTable([ROW])).toBe(
      [
        'agent  upstream  model or tool  calls  held  denied  input tokens  output tokens   USD',
        '-----  --------  -------------  -----  ----  ------  ------------  -------------  ----',
        'coder  openai    gpt-5-mini        12     3       7          1234             56  0.42',
        '',
      ].join('\n'),
    );
  });

  it("keeps a coding agent's models beside their numbers in 80 columns", () => {
    const opus = {
      ...ROW,
      agent: 'claude',
      upstream: 'anthropic',
      inputTokens: 12_345_678,
      cacheReadTokens: 11_000_000,
    };
    const rows = [
      { ...opus, subject: 'claude-opus-5-6' },
      { ...ROW, agent: 'claude' },
    ];
    expect(renderUsageTable(rows, { ...PLAIN, columns: 80 }).split('\n')).toEqual([
      'agent: claude',
      '                                                    input          output',
      'upstream   model or tool    calls  held  denied    tokens  cached  tokens   USD',
      '---------  ---------------  -----  ----  ------  --------  ------  ------  ----',
      'anthropic  claude-opus-5-6     12     3       7  12345678    89 %      56  0.42',
      'openai     gpt-5-mini          12     3       7      1234     0 %      56  0.42',
      'total                          24     6      14  12346912    89 %     112  0.84',
      '',
    ]);
  });

  it('adds a line of totals when there is more than one row', () => {
    const lines = renderUsageTable([ROW, { ...ROW, agent: 'tester', spendMicros: 79_000 }])
      .trimEnd()
      .split('\n');
    expect(lines.at(-1)?.split(/\s+/)).toEqual(['total', '24', '6', '14', '2468', '112', '0.50']);
  });

  it('shows what a Shadow policy would have denied and how to explain the last denial', () => {
    const lastRefusal = { reason: 'TOKEN_RATE_EXCEEDED', id: '01JD8ZK3Q6V7N2M5R8T0W4X1Y3' } as const;
    const earlier = { ...ROW, lastRefusal: { ...lastRefusal, id: '01JD0' } };
    const [head, , row, , , ...hints] = renderUsageTable([
      { ...ROW, wouldRefuse: 4, lastRefusal },
      earlier,
    ]).split('\n');
    expect(head).toContain('  denied  would deny  input tokens  ');
    expect(row).toMatch(/ 7 {11}4 .* 0\.42$/);
    expect(hints).toEqual([`For the last TOKEN_RATE_EXCEEDED: flyball explain ${lastRefusal.id}`, '']);
  });

  it('fits long names into 80 columns, with every hint below the table and no link', () => {
    const lastRefusal = { reason: 'REQUEST_EXCEEDS_LIMIT', id: '01JD8ZK3Q6V7N2M5R8T0W4X1Y3' } as const;
    const haiku = {
      ...ROW,
      upstream: 'anthropic',
      subject: 'claude-haiku-4-5-20251001',
      cacheReadTokens: 900,
    };
    const render = (...rows: UsageRow[]) => `\n${renderUsageTable(rows, { ...PLAIN, columns: 80 })}`;
    expect(
      render({ ...haiku, held: 0, lastRefusal, cacheLostMicros: 50_000, estimatedCalls: 1 }),
    ).toMatchInlineSnapshot(`
      "
      agent: coder
      upstream: anthropic
                                                       input          output
      model or tool              calls  held  denied  tokens  cached  tokens    USD
      -------------------------  -----  ----  ------  ------  ------  ------  -----
      claude-haiku-4-5-20251001     12     0       7   ~1234    72 %     ~56  ~0.42
      ~ includes an estimate for 1 call without a full usage report.
      Repeated prompt cache misses cost about $0.05: enable caching in the agent, and
      keep the start of its prompt unchanged.
      For the last REQUEST_EXCEEDS_LIMIT: flyball explain 01JD8ZK3Q6V7N2M5R8T0W4X1Y3
      "
    `);
    expect(
      render({ ...haiku, lastRefusal }, { ...ROW, agent: 'qa', subject: 'unknown' }),
    ).toMatchInlineSnapshot(`
      "
      agent, upstream, model or                            input          output
      tool                           calls  held  denied  tokens  cached  tokens   USD
      -----------------------------  -----  ----  ------  ------  ------  ------  ----
      coder, anthropic, claude-haiku-4-5-20251001
                                        12     3       7    1234    72 %      56  0.42
      qa, openai, (other calls)         12     3       7    1234     0 %      56  0.42
      total                             24     6      14    2468    36 %     112  0.84
      For the last REQUEST_EXCEEDS_LIMIT: flyball explain 01JD8ZK3Q6V7N2M5R8T0W4X1Y3
      "
    `);
  });

  it('prints no control or bidirectional override characters from untrusted names', () => {
    const hostile = { ...ROW, upstream: '\u009b31m\u202eup', subject: '\u009b2J\u202ex' };
    expect(renderUsageTable([hostile]).split('\n')[2]).toMatch(/^coder {2}31mup {5}2Jx /);
  });

  it('reports when there were no calls', () => {
    expect(renderUsageTable([])).toBe('No calls were made through flyball.\n');
  });
});
