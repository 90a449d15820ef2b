// Tests the happy path of a batch at each provider, through the official SDKs. Results are checked against the
// provider's own meter.

import { expect, it } from 'vitest';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { BatchWorld, dollars, GPT, HAIKU, TOKENS, times } from './batch-world.ts';

useVirtualTime();

it('an Anthropic batch reserves its maximum cost and is settled by its results', async () => {
  const world = await BatchWorld.start([dollars(1), TOKENS]);
  const id = await world.createMessages(times(50, HAIKU));
  // 200,000 output tokens at the batch price of $2.50 per million, plus a few input tokens.
  expect(await world.used()).toSatisfy((micros: number) => micros > 500_000 && micros < 520_000);
  await expect(world.createMessages(times(50, HAIKU))).rejects.toThrow(/reserves the most that it can cost/);

  world.provider.finish(id, (at) => (at < 5 ? { failure: 'errored' } : { read: 0.5, written: 0.2 }));
  expect(await world.readResults(id)).toBe(50);
  await world.expectBill(45);
  expect(await world.used('tokens')).toBe(world.provider.billedTokens);
  await world.createMessages(times(50, HAIKU));
  expect(world.provider.batchCount).toBe(2);
});

it("an OpenAI batch reserves its input file's maximum cost and is settled by its usage", async () => {
  const world = await BatchWorld.start([dollars(2), TOKENS]);
  const id = await world.createOpenAI(times(50, GPT));
  expect(await world.used()).toSatisfy((micros: number) => micros > 1_000_000 && micros < 1_010_000);

  world.provider.finish(id, (at) => (at < 5 ? { failure: 'expired' } : { read: 0.5 }));
  expect((await world.openai.batches.retrieve(id)).status).toBe('expired');
  await world.expectBill(1);
  expect(await world.used('tokens')).toBe(world.provider.billedTokens);
});
