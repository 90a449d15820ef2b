// Which attempts Anthropic bills: platform.claude.com, "Refusals and fallback pricing" and "Server-side fallback pricing".

import { describe, expect, it } from 'vitest';
import type { Usage } from '../../../../../core/call/usage.ts';
import { messages } from '../../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { coarseAndFine } from '../../cuts.ts';
import { factsWith, PLAIN, readThrough, STREAM } from '../../transcript.ts';

type Turn = {
  /** The refusal category of each handover to a fallback model. */
  readonly handovers?: readonly (string | null)[];
  readonly stop?: object | null;
  readonly usage: object;
};

function blocksOf({ handovers = [] }: Turn): object[] {
  const input = { trigger: { type: 'refusal', category: 'cyber' } };
  const blocks = handovers.map((category) => ({ type: 'fallback', trigger: { type: 'refusal', category } }));
  return [{ type: 'tool_use', input }, ...blocks];
}

const FORMS = {
  plain: (turn: Turn) =>
    JSON.stringify({ model: 'last', content: blocksOf(turn), usage: turn.usage, stop_details: turn.stop }),
  // The start event has the first model's name and token counts.
  stream: (turn: Turn) =>
    [
      { type: 'message_start', message: { model: 'first', usage: { input_tokens: 100, output_tokens: 1 } } },
      ...blocksOf(turn).map((content_block) => ({ type: 'content_block_start', content_block })),
      { type: 'message_delta', delta: { stop_details: turn.stop }, usage: turn.usage },
    ]
      .map((event) => `data: ${JSON.stringify(event)}\n\n`)
      .join(''),
};

const entry = (model: string, output_tokens: number, type = 'message') => ({
  type,
  model,
  input_tokens: 100,
  output_tokens,
});
const last = (outputTokens: number) => entry('last', outputTokens, 'fallback_message');
const refusal = (category: string | null) => ({ type: 'refusal', category });

describe.each(['plain', 'stream'] as const)('in a %s response', (form) => {
  function read(turn: Turn): Usage | undefined {
    const stream = form === 'stream';
    const [whole, bytewise] = coarseAndFine(Buffer.from(FORMS[form](turn))).map((chunks) =>
      readThrough(messages.createUsageReader(factsWith({ stream }), stream ? STREAM : PLAIN), chunks),
    );
    expect(bytewise).toEqual(whole);
    return whole?.usage;
  }

  it.each<[string, readonly (string | null)[], readonly object[], readonly string[]]>([
    ['declined partway', ['cyber'], [entry('first', 40), last(7)], ['last 7', 'first 40']],
    ['declined immediately, and not billed', ['cyber'], [entry('first', 0), last(7)], ['last 7']],
    ['declined immediately, without a category', [null], [entry('first', 0), last(7)], ['last 7']],
    ['declined immediately, and billed', ['bio'], [entry('first', 0), last(7)], ['last 7', 'first 0']],
    ['declined for a new reason', ['new'], [entry('first', 0), last(7)], ['last 7', 'first 0']],
    ['declined for an unknown reason', [], [entry('first', 0), last(7)], ['last 7', 'first 0']],
    ['skipped', [], [last(7)], ['last 7']],
    [
      'declined twice',
      ['general_harms', 'frontier_llm'],
      [entry('first', 0), entry('second', 0), last(7)],
      ['last 7', 'second 0'],
    ],
    [
      'declined after it ran tools',
      ['cyber'],
      [entry('first', 40), entry('first', 0), entry('last', 3), last(7)],
      ['last 7', 'first 40', 'first 0', 'last 3'],
    ],
    [
      'declined after a compaction',
      ['cyber'],
      [entry('first', 9, 'compaction'), entry('first', 0), last(7)],
      ['last 7', 'first 9'],
    ],
  ])('each billed fallback attempt is a separate usage part: %s', (_name, handovers, iterations, parts) => {
    const usage = read({ handovers, usage: { input_tokens: 100, output_tokens: 7, iterations } });
    expect(usage?.parts?.map(({ model, outputTokens }) => `${model} ${outputTokens}`)).toEqual(parts);
    expect(usage).toMatchObject({ model: 'last', inputTokens: 100 * parts.length });
  });

  it("the first model's counts are not used for the last model", () => {
    const counts = { input_tokens: 0, cache_creation_input_tokens: 100, output_tokens: 7 };
    const iterations = [entry('first', 0), { ...last(7), ...counts }];
    const usage = read({ handovers: ['cyber'], usage: { ...counts, iterations } });
    expect(usage).toMatchObject({ inputTokens: 0, cacheWriteTokens: 100 });
  });

  it('only billed attempts are counted if every model declined', () => {
    const iterations = [entry('first', 40), last(0)];
    const usage = read({ handovers: ['cyber'], stop: refusal('cyber'), usage: { ...last(0), iterations } });
    expect(usage?.parts).toMatchObject([{ model: 'first', outputTokens: 40 }]);
  });

  it.each<[object | null, number, boolean]>([
    [refusal('cyber'), 0, true],
    [refusal('cryptanalysis'), 0, true],
    [refusal(null), 0, true],
    [refusal('cyber'), 5, false],
    [refusal('reasoning_extraction'), 0, false],
    [refusal('new'), 0, false],
    [{ type: 'other' }, 0, false],
    [null, 0, false],
  ])(
    'the stop details and output determine whether a refusal is free (stop details: %j, output tokens: %d, free: %s)',
    (stop, output_tokens, isFree) => {
      const usage = read({ stop, usage: { input_tokens: 100, output_tokens } });
      expect([usage?.inputTokens, usage?.parts]).toEqual([100, isFree ? [] : undefined]);
    },
  );
});
