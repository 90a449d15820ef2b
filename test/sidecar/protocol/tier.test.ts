import { expect, it } from 'vitest';
import { responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import { factsOf, factsWith, PLAIN, readThrough } from './transcript.ts';

it.each<[string, string | undefined]>([
  ['flex', 'flex'],
  ['Priority', 'priority'],
  ['ultrafast', 'ultrafast'],
  ['scale', 'scale'],
  ['SERVICE_TIER_FLEX', 'flex'],
  ['ON_DEMAND_OFFPEAK', 'offpeak'],
  ['default', undefined],
  ['standard', undefined],
  ['auto', undefined],
  ['on_demand', undefined],
  ['TRAFFIC_TYPE_UNSPECIFIED', undefined],
  ['', undefined],
  ['not\na name', undefined],
  ['x'.repeat(65), undefined],
])('normalizes the tier %j to %j in requests and responses', (service_tier, tier) => {
  const bytes = Buffer.from(JSON.stringify({ service_tier, usage: { input_tokens: 1 } }));
  const { usage } = readThrough(responses.createUsageReader(factsWith(), PLAIN), [bytes]);
  expect(factsOf(responses.parseRequest(bytes)).tier).toBe(tier);
  expect([usage?.inputTokens, usage?.tier]).toEqual([1, tier]);
});
