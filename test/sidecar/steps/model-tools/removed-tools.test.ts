// Who is told when a rule removes a tool that the provider runs.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { tools as bedrock } from '../../../../sidecar/protocol/bedrock/converse/tools/dialect.ts';
import { RequestDocument } from '../../../../sidecar/protocol/tool-calls/request-document.ts';
import { tools as vercel } from '../../../../sidecar/protocol/vercel/language-model/tools/dialect.ts';
import { SILENT } from '../../../silent-log.ts';
import { policyOf } from '../../governed.ts';
import { ask, type Form, PLAIN, startScripted } from './forms.ts';

const STARTER = readFileSync(
  new URL('../../../../examples/policies/risky-tools.yaml', import.meta.url),
  'utf8',
);
const NO_SEARCH = policyOf(['{name: slots, unit: Concurrency, max: 9}'], '  restrictedTools: [web_search]\n');
const SEARCH = { type: 'web_search_20250305', name: 'web_search' };
const NOTE = expect.stringMatching(/^\[Flyball\] .*unavailable: \w+\. /);
const USER = { role: 'user', content: 'Tidy up.' };

it.each<[Form, object]>([
  [PLAIN.anthropic, SEARCH],
  [PLAIN.responses, { type: 'web_search' }],
  [PLAIN.gemini, { googleSearch: {} }],
])('the starter policy keeps web search: $name', async (form, search) => {
  const governed = await startScripted(STARTER);
  const [, sent] = await Promise.all([ask(governed, form, { tools: [search] }), governed.answer({})]);
  expect(sent.tools).toEqual([search]);
  expect(sent.text).not.toContain('Flyball');
});

it.each<[Form, object, object]>([
  [PLAIN.anthropic, { tools: [SEARCH] }, { system: NOTE }],
  [
    PLAIN.anthropic,
    { tools: [SEARCH], system: [{ type: 'text', text: 'Own.' }] },
    { system: [{ text: 'Own.' }, { type: 'text', text: NOTE }] },
  ],
  [
    PLAIN.responses,
    { tools: [{ type: 'web_search' }], instructions: 'Own.' },
    { instructions: expect.stringMatching(/^Own\.\n\n\[Flyball\]/) },
  ],
  [PLAIN.chat, { tools: [{ type: 'web_search' }] }, { messages: [{ role: 'system', content: NOTE }, USER] }],
  [
    PLAIN.chat,
    { tools: [{ type: 'web_search' }], messages: [{ role: 'system', content: 'Own.' }, USER] },
    { messages: [{ role: 'system', content: expect.stringMatching(/^Own\.\n\n\[Flyball\]/) }, USER] },
  ],
  [
    PLAIN.gemini,
    { tools: [{ googleSearch: {} }], system_instruction: { parts: [{ text: 'Own.' }] } },
    { system_instruction: { parts: [{ text: 'Own.' }, { text: NOTE }] } },
  ],
])('the model is told about a removed tool in its instructions: %#', async (form, more, expected) => {
  const governed = await startScripted(NO_SEARCH);
  const [, sent] = await Promise.all([ask(governed, form, more), governed.answer({})]);
  expect(sent).toMatchObject(expected);
});

it.each([
  [bedrock, { system: [{ text: 'Own.' }] }, { system: [{ text: 'Own.' }, { text: 'Note.' }] }],
  [vercel, { prompt: [USER] }, { prompt: [{ role: 'system', content: 'Note.' }, USER] }],
])('the other APIs with provider-run tools have a place for the note: %#', (dialect, body, expected) => {
  const request = new RequestDocument(Buffer.from(JSON.stringify(body)));
  dialect.addInstruction(request, 'Note.');
  expect(JSON.parse(String(request.toBytes()))).toEqual(expected);
});

it('the person is warned once, and every request gets the same note, which keeps the prompt cache', async () => {
  const warned: unknown[] = [];
  const log = { ...SILENT, warn: (...entry: unknown[]) => void warned.push(entry) };
  const governed = await startScripted(NO_SEARCH, { log });
  const send = async () =>
    (await Promise.all([governed.answer({}), ask(governed, PLAIN.anthropic, { tools: [SEARCH] })]))[0].text;
  expect(await send()).toBe(await send());
  expect(warned).toEqual([
    [
      expect.stringContaining('removed a tool that the provider runs'),
      expect.objectContaining({ name: 'web_search', policy: 'default/test' }),
    ],
  ]);
});

it.each([
  ['Go on.', expect.stringMatching(/^Go on\.\n\n\[Flyball\]/)],
  [[USER], [USER, { role: 'user', content: NOTE }]],
])(
  'at xAI, the note for a chained response joins the input, because instructions are rejected: %#',
  async (input, expected) => {
    const governed = await startScripted(NO_SEARCH);
    const request = { model: 'grok-4', input, previous_response_id: 'a', tools: [{ type: 'web_search' }] };
    const [, sent] = await Promise.all([ask(governed, PLAIN.responses, request), governed.answer({})]);
    expect([sent.input, sent.instructions]).toEqual([expected, undefined]);
  },
);

it("deferred tools are loaded if the provider's tool search is removed, and the model misses nothing", async () => {
  const governed = await startScripted(NO_SEARCH.replace('web_search', '"tool_search*"'));
  const search = { type: 'tool_search_tool_regex_20251119', name: 'tool_search_tool_regex' };
  const tools = [search, { name: 'loaded' }, { name: 'deferred', defer_loading: true }];
  const [, sent] = await Promise.all([ask(governed, PLAIN.anthropic, { tools }), governed.answer({})]);
  expect([sent.tools, sent.system]).toEqual([[{ name: 'loaded' }, { name: 'deferred' }], undefined]);
});
