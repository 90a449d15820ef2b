import { describe, expect, it } from 'vitest';
import { embedContent, embedContents } from '../../../../../sidecar/protocol/gemini/embeddings/endpoint.ts';
import { toPlainInput } from '../../plain-input.ts';
import { factsOf, factsWith, PLAIN, readThrough } from '../../transcript.ts';

const content = (text: string) => ({ parts: [{ text }] });

describe('a Gemini embeddings request', () => {
  it('counts its text as input, and has no output', () => {
    const body = { model: 'models/x', content: content('hello'), taskType: 'RETRIEVAL_QUERY' };
    const facts = factsOf(embedContent('e').parseRequest(Buffer.from(JSON.stringify(body))));
    expect(facts).toMatchObject({ model: 'e', maxOutputTokens: 0, stream: false });
    expect(toPlainInput(facts.features)).toMatchObject({ textBytes: 5, messages: 1 });
  });

  it('may be a batch of several texts', () => {
    const requests = ['hello', 'you'].map((text) => ({ model: 'models/x', content: content(text) }));
    const facts = factsOf(embedContents('e').parseRequest(Buffer.from(JSON.stringify({ requests }))));
    expect(toPlainInput(facts.features)).toMatchObject({ textBytes: 8, messages: 2 });
  });

  it('is metered from usageMetadata when the model reports it', () => {
    const read = (answer: object) =>
      readThrough(embedContent('e').createUsageReader(factsWith(), PLAIN), [
        Buffer.from(JSON.stringify(answer)),
      ]);
    const embedding = { values: [0.5] };
    expect(read({ embedding, usageMetadata: { promptTokenCount: 7 } })).toMatchObject({
      usage: { inputTokens: 7, outputTokens: 0 },
      outputBytes: 0,
    });
    expect(read({ embedding }).usage).toBeUndefined();
  });
});
