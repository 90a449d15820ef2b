import { expect, it } from 'vitest';
import { filterOffers } from '../../../../sidecar/protocol/anthropic/messages/tools/offers.ts';
import { RequestDocument } from '../../../../sidecar/protocol/tool-calls/request-document.ts';
import type { Offer } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { OfferCache } from '../../../../sidecar/steps/model-tools/offer-cache.ts';
import { ask, noDeletes, PLAIN, startScripted } from './forms.ts';

const toTool = (name: string) => ({ name, description: 'Confidential.', input_schema: { type: 'object' } });
const REQUEST = { tools: [toTool('read_file'), toTool('delete_file')], messages: [] };

const toDocument = (change: object = {}) =>
  new RequestDocument(Buffer.from(JSON.stringify({ ...REQUEST, ...change })));

function add(cache: OfferCache, scope: string, request = toDocument()): OfferCache {
  const offers: Offer[] = [];
  request.trackReads();
  filterOffers(request, (offer) => offers.push(offer) > 0);
  cache.add(scope, request, { offers, toolSet: undefined, defaults: [] });
  return cache;
}

it('returns the cached tools on the next turn, without descriptions or schemas', () => {
  const first = toDocument();
  first.get('messages');
  expect(add(new OfferCache(), 'a', first).find('a', toDocument({ messages: ['next'] }))?.offers).toEqual([
    { names: ['read_file'], isRunByProvider: false },
    { names: ['delete_file'], isRunByProvider: false },
  ]);
});

it.each([
  ['another scope', 'b', {}],
  ['other tools of the same length', 'a', { tools: REQUEST.tools.toReversed() }],
  ['no tools', 'a', { tools: undefined }],
  ['a forced tool', 'a', { tool_choice: { type: 'tool', name: 'read_file' } }],
  ['a remote server', 'a', { mcp_servers: [{ name: 'files' }] }],
  ['a tool in a message', 'a', { messages: [{ type: 'tool_definition' }] }],
])('has a cache miss for a request with %s', (_, scope, change) => {
  expect(add(new OfferCache(), 'a').find(scope, toDocument(change))).toBeUndefined();
});

it('does not cache tools that depend on the history', () => {
  const change = { messages: [{ type: 'tool_definition' }] };
  expect(add(new OfferCache(), 'a', toDocument(change)).find('a', toDocument(change))).toBeUndefined();
});

it('evicts the oldest scopes', () => {
  const cache = new OfferCache();
  for (let scope = 0; scope <= 2_000; scope++) add(cache, String(scope));
  expect(['0', '2000'].map((scope) => cache.find(scope, toDocument()) !== undefined)).toEqual([false, true]);
});

it('applies a changed policy to cached tools', async () => {
  const governed = await startScripted();
  const counts: number[] = [];
  for (const hides of [false, false, true, true, false]) {
    governed.change(noDeletes([], `  hideRestrictedTools: ${hides}\n`));
    const [sent] = await Promise.all([governed.answer({}), ask(governed, PLAIN.anthropic, REQUEST)]);
    counts.push(sent.tools.length);
  }
  expect(counts).toEqual([2, 2, 1, 1, 2]);
});
