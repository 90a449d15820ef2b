// Kimi and Qwen report the whole prompt as uncached at the start of a stream, and correct that at its end.

import { expect, it } from 'vitest';
import type { Usage } from '../../../../core/call/usage.ts';
import { Estimator } from '../../../../core/estimate/estimator.ts';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { createModelMeter } from '../../../../sidecar/protocol/meter/model-meter.ts';
import { startPrices } from '../../../prices.ts';
import { factsOf, factsWith, STREAM } from '../transcript.ts';

const { prices } = startPrices();
const BODY = { model: 'kimi-k3', stream: true, max_tokens: 100, messages: [{ role: 'user', content: 'hi' }] };
const FACTS = factsOf(messages.parseRequest(Buffer.from(JSON.stringify(BODY))));

const QWEN = { input_tokens: 1_000 };
const KIMI = { ...QWEN, cache_read_input_tokens: 0, cache_creation_input_tokens: 0 };
const HIT = { input_tokens: 100, cache_read_input_tokens: 900 };
const LATE_HIT = usageOf(KIMI, HIT);

function usageOf(start: object, end?: object): Usage {
  const reader = messages.createUsageReader(factsWith({ stream: true }), STREAM);
  const send = (type: string, fields: object) =>
    reader.push(Buffer.from(`event: ${type}\ndata: ${JSON.stringify({ type, ...fields })}\n\n`));
  send('message_start', { message: { usage: start } });
  if (end) send('message_delta', { delta: { stop_reason: 'end_turn' }, usage: end });
  return reader.usage() ?? expect.unreachable();
}

it.each([
  { turn: 'at Kimi', cached: 900 },
  { turn: 'at Qwen', earlier: [usageOf(QWEN, HIT)], cached: 900 },
  { turn: 'at Anthropic', earlier: [usageOf(HIT, HIT)], cached: 0 },
  { turn: 'after a cache miss', earlier: [LATE_HIT, usageOf(KIMI, KIMI)], cached: 0 },
  { turn: 'of a shorter conversation', prompt: 500, cached: 0 },
  { turn: 'of another agent', agent: 'b', cached: 0 },
  { turn: 'under a strict limit', isStrict: true, cached: 0 },
])('an interrupted turn $turn counts $cached cached tokens', (row) => {
  const { earlier = [LATE_HIT], prompt = 1_200, agent = 'a', isStrict = false, cached } = row;
  const meter = createModelMeter(new Estimator(), prices);
  const open = (name: string) => meter.open(FACTS, { ...FACTS, seller: undefined, isRegional: false }, name);
  for (const usage of earlier) open('a').reported(usage);
  const cutOff = { isStrict, mayContinue: false, ranMs: 1 };
  const { usage } = open(agent).guessed(0, usageOf({ input_tokens: prompt }), undefined, cutOff);
  expect(usage).toMatchObject({ inputTokens: prompt - cached, cacheReadTokens: cached });
});
