import { expect, it } from 'vitest';
import { SavedDecisions } from '../../../../cli/machine/saved-decisions.ts';
import { LimitNotes } from '../../../../cli/run/output/limit-notes.ts';

const DENIED = {
  id: 'ID',
  agent: 'node',
  outcome: 'deny',
  cause: { reason: 'TOOL_RESTRICTED', detail: 'The policy mail does not allow this tool.' },
  binding: { policy: { namespace: 'default', name: 'mail', revision: 1 } },
  waitMs: 0,
  heldMs: 0,
} as const;

/** Returns the lines printed when the given tools are denied in each minute. */
function linesOf(...minutes: readonly string[][]): string[] {
  const lines: string[] = [];
  const notes = new LimitNotes((line) => lines.push(line), new SavedDecisions(undefined, () => undefined));
  for (const [minute, tools] of minutes.entries())
    for (const tool of tools) notes.limited({ ...DENIED, tool, wallMs: (minute + 1) * 60_000 });
  return lines;
}

it('each restricted tool is reported once a minute', () => {
  expect(linesOf(['a', 'b', 'a'], ['a'])).toEqual(
    ['a', 'b', 'a'].map(
      (tool) =>
        `flyball: node was denied the tool ${tool} (TOOL_RESTRICTED). The policy mail does not allow this tool. See flyball explain ID\n`,
    ),
  );
});

it("each of a budget's fallback models is reported once", () => {
  const lines: string[] = [];
  const notes = new LimitNotes((line) => lines.push(line), new SavedDecisions(undefined, () => undefined));
  const allowed = { ...DENIED, outcome: 'allow', cause: undefined, tool: '' } as const;
  const change = {
    from: 'opus',
    policy: 'default/cost',
    limit: 'day',
    fromSpentPercent: 70,
    isShadow: false,
  };
  for (const [hour, to] of ['sonnet', 'sonnet', 'haiku'].entries())
    notes.limited({
      ...allowed,
      wallMs: hour * 3_600_000,
      modelChange: { ...change, to, spentPercent: 71 - hour },
    });
  expect(lines).toEqual([
    'flyball: node uses sonnet instead of opus: 71 % of the budget cost/day is spent (cheaperModels, from 70 %); flyball explain ID\n',
    'flyball: node uses haiku instead of opus: the budget cost/day has too little remaining for a more expensive model (cheaperModels); flyball explain ID\n',
  ]);
});

it('many distinct tool names do not flood the terminal', () => {
  const tools = Array.from({ length: 100 }, (_, n) => `delete_${n}`);
  expect(linesOf(tools, ['later'])).toHaveLength(11);
});

it('each outcome of a budget note to an agent is reported once, and again after the note is withdrawn', () => {
  const lines: string[] = [];
  const notes = new LimitNotes((line) => lines.push(line), new SavedDecisions(undefined, () => undefined));
  const allowed = { ...DENIED, outcome: 'allow', cause: undefined, tool: '', wallMs: 0 } as const;
  for (const outcome of ['no-history', 'no-history', 'told', 'told', 'resumed', 'told'] as const)
    notes.limited({ ...allowed, budgetNote: { outcome, policy: 'cost', limit: 'day', isSigned: true } });
  expect(lines).toEqual([
    expect.stringMatching(/node was not notified that the budget .*day is nearly spent: .*earlier response/),
    expect.stringMatching(/node was notified .* finish or save .*only through Flyball/),
    expect.stringContaining('no longer applies'),
    lines[1],
  ]);
});

it('a hold at a plan ceiling says what the call waited for', () => {
  const lines: string[] = [];
  const notes = new LimitNotes((line) => lines.push(line), new SavedDecisions(undefined, () => undefined));
  const held = { ...DENIED, outcome: 'hold', cause: undefined, tool: '', wallMs: 0, heldMs: 2_000 } as const;
  notes.limited({ ...held, heldFor: { ...DENIED.binding, detail: '', isPlanCeiling: true } });
  expect(lines).toEqual(['flyball: node waited 2 s for its plan to reset; flyball explain ID\n']);
});
