// Google bills grounding per query, not for the tokens that it retrieves.

import { describe, expect, it } from 'vitest';
import { isPlausible } from '../../../../core/call/plausible-usage.ts';
import type { Usage } from '../../../../core/call/usage.ts';
import { generate } from '../../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { interactions } from '../../../../sidecar/protocol/gemini/interactions/endpoint.ts';
import type { Endpoint } from '../../../../sidecar/protocol/protocol.ts';
import { inPieces } from '../cuts.ts';
import { factsWith, PLAIN, readThrough, STREAM } from '../transcript.ts';

/** The billed web searches, Maps searches and input tokens. */
type Billed = readonly [web: number, maps: number, input: number];

/** Reads a plain response and a stream, each in one piece and in many. */
function readAll(endpoint: Endpoint, answer: object, events: readonly object[]): (Usage | undefined)[] {
  const texts = [JSON.stringify(answer), events.map((each) => `data: ${JSON.stringify(each)}\n\n`).join('')];
  return texts.flatMap((text, index) =>
    [text.length, 7].map((size) => {
      const stream = index === 1;
      const reader = endpoint.createUsageReader(factsWith({ stream }), stream ? STREAM : PLAIN);
      return readThrough(reader, inPieces(Buffer.from(text), size)).usage;
    }),
  );
}

function expectBilled(usages: readonly (Usage | undefined)[], billed: Billed): void {
  for (const usage of usages) {
    const [part] = usage?.parts ?? [usage];
    expect([usage?.webSearches ?? 0, usage?.mapsSearches ?? 0, part?.inputTokens]).toEqual(billed);
    expect([usage?.inputTokens, usage?.outputTokens, part?.outputTokens]).toEqual([510, 20, 20]);
  }
}

describe('generated content', () => {
  const [WEB, PLACE] = [{ web: { uri: 'u' } }, { maps: { placeId: 'p' } }];
  const TWO = { webSearchQueries: ['a', 'b'] };
  const usageMetadata = { promptTokenCount: 10, toolUsePromptTokenCount: 500, totalTokenCount: 530 };

  function read(candidates: readonly object[], model = 'gemini-4-neon'): (Usage | undefined)[] {
    const events = [{ candidates }, { candidates, usageMetadata }];
    return readAll(generate(model, false), { usageMetadata, candidates }, events);
  }

  it.each<[string, object, Billed]>([
    ['a search', { ...TWO, groundingChunks: [WEB] }, [2, 0, 10]],
    ['empty and repeated queries', { webSearchQueries: ['', 'a', 'a', 7, null] }, [1, 0, 10]],
    ['a search for images', { webSearchQueries: ['a'], imageSearchQueries: ['a', 'b'] }, [3, 0, 10]],
    ['places without a query', { groundingChunks: [PLACE, PLACE] }, [0, 1, 10]],
    ['queries for places', { groundingChunks: [PLACE], ...TWO }, [0, 2, 10]],
    ['places and pages', { ...TWO, groundingChunks: [PLACE, WEB] }, [2, 1, 10]],
    ['pages without a query', { groundingChunks: [WEB, { maps: null }] }, [0, 0, 510]],
    ['a search alongside files', { ...TWO, groundingChunks: [{ retrievedContext: {} }] }, [2, 0, 510]],
    ['very many sources', { groundingSupports: ['x'.repeat(70_000)], ...TWO }, [2, 0, 10]],
  ])('is billed for %s', (_name, groundingMetadata, billed) => {
    expectBilled(read([{ groundingMetadata }]), billed);
  });

  it.each([
    { urlContextMetadata: { urlMetadata: [{ retrievedUrl: 'u' }] } },
    { content: { parts: [{ codeExecutionResult: { output: '1' } }] } },
  ])('is billed for all tool input if it has %j in addition to a search', (other) => {
    expectBilled(read([{ ...other, groundingMetadata: TWO }]), [2, 0, 510]);
  });

  it('is billed for all tool input if code with a very long result ran alongside a search', () => {
    const content = { parts: [{ codeExecutionResult: { output: 'x'.repeat(70_000) } }] };
    expectBilled(read([{ content, groundingMetadata: TWO }]), [2, 0, 510]);
  });

  it('is billed for the queries of every candidate', () => {
    const candidates = [TWO, { webSearchQueries: ['c'] }].map((groundingMetadata) => ({ groundingMetadata }));
    expectBilled(read(candidates), [3, 0, 10]);
  });

  it('is billed for a single search, regardless of the number of queries, on Gemini 2.5 and earlier', () => {
    expectBilled(
      read([{ groundingMetadata: { ...TWO, groundingChunks: [PLACE] } }], 'gemini-2.5-pro'),
      [0, 1, 10],
    );
  });
});

describe('an interaction', () => {
  function read(
    counts: Readonly<Record<string, number>>,
    types: readonly string[] = [],
  ): (Usage | undefined)[] {
    const usage = {
      total_input_tokens: 10,
      input_tokens_by_modality: [{ modality: 'image', tokens: 4 }],
      total_tool_use_tokens: 500,
      tool_use_tokens_by_modality: [{ modality: 'image', tokens: 300 }],
      total_output_tokens: 20,
      grounding_tool_count: Object.entries(counts).map(([type, count]) => ({ type, count })),
    };
    const steps = types.map((type) => ({ type }));
    const events = [...steps.map((step) => ({ step })), { interaction: { usage } }];
    return readAll(interactions, { usage, steps }, events);
  }

  it.each<[Readonly<Record<string, number>>, readonly string[], Billed]>([
    [{ google_search: 2, google_maps: 3 }, ['google_search_result', 'model_output'], [2, 3, 10]],
    [{ google_search: 2 }, ['url_context_result'], [2, 0, 510]],
    [{ google_search: 2, retrieval: 1 }, [], [2, 0, 510]],
    [{}, [], [0, 0, 510]],
  ])('is billed according to its tool counts %j and steps %j', (counts, types, billed) => {
    expectBilled(read(counts, types), billed);
  });

  it('is not billed for the images that a search retrieves', () => {
    const [usage] = read({ google_search: 1 });
    expect([usage, usage?.parts?.[0]].map((each) => each?.media?.image?.inputTokens)).toEqual([304, 4]);
  });

  it('is not billed for an implausible count of a million Maps searches', () => {
    expect(read({ google_maps: 1e6 }).map((usage) => usage && isPlausible(usage))).toEqual(
      Array(4).fill(false),
    );
  });
});
