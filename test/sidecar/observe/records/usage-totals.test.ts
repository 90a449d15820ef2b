import { describe, expect, it } from 'vitest';
import { UsageTotals } from '../../../../sidecar/observe/records/usage-totals.ts';
import { createCall } from '../../../core/sample-rules.ts';

const USAGE = { inputTokens: 10, cacheReadTokens: 3, cacheWriteTokens: 2, outputTokens: 5 };

describe('the usage totals', () => {
  it('sum decisions and settlements by agent, upstream and model', () => {
    const totals = new UsageTotals();
    const call = createCall({ agent: 'a', model: 'm' });
    totals.decided(call, undefined, 0);
    totals.decided(call, undefined, 250);
    totals.decided(call, 'THROTTLED', 0);
    totals.settled(call, USAGE, 7);
    totals.decided(createCall({ agent: 'b', model: 'm' }), 'FORBIDDEN', 0);
    expect(totals.rows()).toMatchObject([
      {
        agent: 'a',
        subject: 'm',
        admitted: 2,
        held: 1,
        heldMs: 250,
        refused: 1,
        refusals: { THROTTLED: 1 },
        inputTokens: 15,
        outputTokens: 5,
        spendMicros: 7,
      },
      { agent: 'b', subject: 'm', admitted: 0, refused: 1, refusals: { FORBIDDEN: 1 } },
    ]);
  });

  it('use the tool name when there is no model', () => {
    const totals = new UsageTotals();
    totals.decided(createCall({ kind: 'HTTP', tool: 'search', model: 'unknown' }), undefined, 0);
    expect(totals.rows()).toMatchObject([{ subject: 'search' }]);
  });

  it('stay bounded under arbitrary model names without losing counts', () => {
    const totals = new UsageTotals();
    for (let i = 0; i < 3_000; i++) totals.decided(createCall({ model: `m${i}` }), undefined, 0);
    const rows = totals.rows();
    expect(rows.length).toBeLessThanOrEqual(1_001);
    expect(rows.reduce((sum, { admitted }) => sum + admitted, 0)).toBe(3_000);
  });

  it('stay bounded when callers supply many agent names, and keep the rows of listed agents', () => {
    const totals = new UsageTotals();
    const madeUp = (i: number) => createCall({ agent: `x${i}`, agentListed: false, model: 'm' });
    for (let i = 0; i < 3_000; i++) totals.decided(madeUp(i), undefined, 0);
    totals.decided(createCall({ agent: 'a', model: 'm' }), undefined, 0);
    const rows = totals.rows();
    expect(rows).toHaveLength(1_002);
    expect(rows).toContainEqual(
      expect.objectContaining({ agent: 'other', subject: 'other', admitted: 2_000 }),
    );
    expect(rows).toContainEqual(expect.objectContaining({ agent: 'a', subject: 'other', admitted: 1 }));
  });
});
