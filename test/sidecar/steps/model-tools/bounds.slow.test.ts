// Requests and responses far larger than usual.

import { expect, it } from 'vitest';
import { MAX_CALLS } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { ask, PLAIN, post, SHADOW_NO_DELETES, STREAMED, start, startScripted } from './forms.ts';

it("limits notice lookups per request to the store's capacity", async () => {
  const governed = await startScripted();
  void governed.answer({ content: [{ type: 'tool_use', name: 'delete_file' }] });
  const [{ text }] = JSON.parse(await ask(governed, PLAIN.anthropic)).content;
  const isRestoredBehind = async (length: number): Promise<boolean> => {
    const unknown = Array.from({ length }, (_, n) => `[The tool a (flyball ${String(n).padStart(24, '0')})]`);
    const request = governed.answer({});
    await ask(governed, PLAIN.anthropic, {
      messages: [{ role: 'assistant', content: unknown.join('') + text }],
    });
    return (await request).text.includes('tool_result');
  };
  expect([await isRestoredBehind(9), await isRestoredBehind(10_000)]).toEqual([true, false]);
});

it('fails a response with too many tool calls', async () => {
  const governed = await startScripted();
  void governed.answer({ content: Array(MAX_CALLS + 1).fill({ type: 'tool_use', name: 'delete_file' }) });
  expect((await post(governed, PLAIN.anthropic)).status).toBe(502);
});

it.each([
  [
    'too many calls',
    PLAIN.anthropic,
    JSON.stringify({ content: Array(MAX_CALLS + 1).fill({ type: 'tool_use' }) }),
  ],
  [
    'invalid JSON',
    STREAMED.chat,
    'data: {}\n\ndata: {"logprob":-Infinity,"tool_calls":[]}\n\ndata: [DONE]\n\n',
  ],
])('forwards a response with %s unchanged in Shadow mode', async (_name, form, body) => {
  for (const policies of Object.values(SHADOW_NO_DELETES)) {
    const governed = await startScripted(policies);
    void governed.answer(body);
    expect(await ask(governed, form)).toBe(body);
  }
});

it('searches a Gemini request with 200,000 content entries for notices without failing', async () => {
  const governed = await start({});
  const contents = [{ parts: [{ text: 'flyball' }] }, ...Array(200_000).fill({})];
  expect((await post(governed, PLAIN.gemini, { contents })).status).toBeLessThan(500);
});
