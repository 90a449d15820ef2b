import { describe, expect, it } from 'vitest';
import { mergeViews } from '../../../cli/machine/merge-views.ts';
import { topPage } from '../../../cli/machine/top-page.ts';
import type { KeyView } from '../../../core/view/limit-view.ts';
import type { TopView } from '../../../sidecar/observe/views/top-view.ts';

const LIMIT: KeyView = {
  policy: 'default/p',
  limit: 'calls',
  unit: 'Requests',
  mode: 'Enforce',
  match: {},
  key: { user: 'ann' },
  quota: 10,
  windowSeconds: 90,
  burst: 10,
  remaining: 4,
  usedPercent: 60,
  resetSeconds: 54,
};

function page(given: Partial<TopView>): string[] {
  const view = {
    flyball: '1.2.3',
    namespace: 'team',
    revision: 4,
    atMs: 0,
    limits: [],
    omittedKeys: 0,
    agents: [],
  };
  return topPage(mergeViews([{ ...view, ...given }]));
}

describe('the top screen', () => {
  it('shows its data source and an empty state', () => {
    expect(page({})).toEqual([
      'flyball 1.2.3, namespace team, revision 4',
      '',
      'No agent has made a call yet.',
      '',
      'No rate, budget or concurrency limit is active.',
    ]);
  });

  it('shows that it is waiting for policies', () => {
    expect(page({ revision: 0 }).at(-1)).toContain('No policies have been received yet');
  });

  it.each([
    [{}, ['p/calls', 'Requests/90s', 'user=ann', '60 %', '4', '54 s']],
    [{ verifiedUser: 'ann' }, ['p/calls', 'Requests/90s', 'user=ann (verified: ann)', '60 %', '4', '54 s']],
    [{ mode: 'Shadow' }, ['p/calls (Shadow)', 'Requests/90s', 'user=ann', '60 %', '4', '54 s']],
    [{ windowSeconds: 120, key: {} }, ['p/calls', 'Requests/2m', '-', '60 %', '4', '54 s']],
    [{ windowSeconds: 0, resetSeconds: 0 }, ['p/calls', 'Requests', 'user=ann', '60 %', '4', '-']],
    [{ resetSeconds: 601 }, ['p/calls', 'Requests/90s', 'user=ann', '60 %', '4', '11 min']],
    [{ resetSeconds: 24_048 }, ['p/calls', 'Requests/90s', 'user=ann', '60 %', '4', '6 h 41 min']],
    [
      { period: 'Total', resetSeconds: null },
      ['p/calls', 'Requests/Total', 'user=ann', '60 %', '4', 'never'],
    ],
  ] as const)('shows a limit (%j)', (given, cells) => {
    expect(
      page({ limits: [{ ...LIMIT, ...given }] })
        .at(-1)
        ?.split(/\s{2,}/),
    ).toEqual(cells);
  });

  it('shows agent activity and the number of omitted keys', () => {
    const use = {
      callsLastMinute: 75,
      tokensLastMinute: 1_235,
      admitted: 9,
      held: 2,
      refused: 3,
      wouldRefuse: 0,
      inputTokens: 5,
      outputTokens: 6,
      spendMicros: 1_500_000,
    };
    const lines = page({
      agents: [{ agent: 'a', openCalls: 2, heldNow: 1, ...use }],
      limits: [LIMIT],
      omittedKeys: 7,
    });
    expect(lines[4]?.split(/\s+/)).toEqual(['a', '1.3', '2', '1', '3', '1235', '1.50']);
    expect(lines.at(-1)).toBe('and 7 keys with lower usage');
  });
});
