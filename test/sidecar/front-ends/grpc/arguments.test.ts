import type { JsonObject } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { policyOf } from '../../governed.ts';
import { refused } from './limits-client.ts';
import { startWorld, TOOL } from './world.ts';

const limitOfLarge = (argument: string): string =>
  policyOf([
    `{name: large, match: {when: 'call.args.${argument} > 100.0'}, unit: ToolCalls, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}`,
  ]);
const LARGE = limitOfLarge('amount');

describe('the arguments of a tool call', () => {
  it('are evaluated by expressions, so only matching calls are limited', async () => {
    const { client } = await startWorld(LARGE);
    await client.reserve({ call: { ...TOOL, args: { amount: 101 } } });
    expect(await refused(client.reserve({ call: { ...TOOL, args: { amount: 250.5 } } }))).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
    });
    for (let i = 0; i < 3; i++) await client.reserve({ call: { ...TOOL, args: { amount: 100 } } });
  });

  it('are treated as matching a limit if they are missing or have the wrong type', async () => {
    const { client } = await startWorld(LARGE);
    await client.reserve({ call: { ...TOOL, args: { amount: 'a lot' } } });
    for (const args of [undefined, {}, { amount: null }, { Amount: 1 }, { ['__proto__']: { amount: 1 } }]) {
      const call = args === undefined ? TOOL : { ...TOOL, args };
      expect(await refused(client.reserve({ call }))).toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    }
  });

  it('are accepted even if they are numerous and deeply nested', async () => {
    const { client } = await startWorld(limitOfLarge(`${'deep.'.repeat(20)}amount`));
    const reserve = (amount: number) => {
      let deep: JsonObject = { amount };
      for (let i = 0; i < 20; i++) deep = { deep };
      return client.reserve({ call: { ...TOOL, args: { list: new Array(400).fill(0), ...deep } } });
    };
    await reserve(101);
    expect(await refused(reserve(101))).toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    // The limit is exhausted, so the call would be denied if its argument had not been parsed.
    expect((await reserve(100)).decisionId).not.toBe('');
  });

  it('never appear in the decision log', async () => {
    const { client, decision } = await startWorld(LARGE);
    const { decisionId } = await client.reserve({
      call: { ...TOOL, args: { amount: 7, iban: 'DE00-SECRET' } },
    });
    const line = JSON.stringify(await decision(decisionId));
    expect(line).toContain(decisionId);
    expect(line).not.toContain('SECRET');
  });
});
