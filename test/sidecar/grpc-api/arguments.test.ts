import type { JsonObject } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { policyOf } from '../governed.ts';
import { refused } from './limits-client.ts';
import { startWorld, TOOL } from './world.ts';

const LARGE = policyOf([
  "{name: large, match: {when: 'call.args.amount > 100.0'}, unit: ToolCalls, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}",
]);

describe('the arguments of a tool call', () => {
  it('are what an expression says of them: only those that it holds for are limited', async () => {
    const { client } = await startWorld(LARGE);
    await client.reserve({ call: { ...TOOL, args: { amount: 101 } } });
    expect(await refused(client.reserve({ call: { ...TOOL, args: { amount: 250.5 } } }))).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
    });
    for (let i = 0; i < 3; i++) await client.reserve({ call: { ...TOOL, args: { amount: 100 } } });
  });

  it('that are missing, or of another type, make the limit apply', async () => {
    const { client } = await startWorld(LARGE);
    await client.reserve({ call: { ...TOOL, args: { amount: 'a lot' } } });
    for (const args of [undefined, {}, { amount: null }, { Amount: 1 }, { ['__proto__']: { amount: 1 } }]) {
      const call = args === undefined ? TOOL : { ...TOOL, args };
      expect(await refused(client.reserve({ call }))).toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    }
  });

  it('may be many, and are read where they lie deep', async () => {
    const { client } = await startWorld(LARGE);
    let deep: JsonObject = {};
    for (let i = 0; i < 20; i++) deep = { deep };
    await client.reserve({ call: { ...TOOL, args: { amount: 1, deep, list: new Array(400).fill(0) } } });
  });

  it('appear in no line of the decision log', async () => {
    const { client, decision } = await startWorld(LARGE);
    const { decisionId } = await client.reserve({
      call: { ...TOOL, args: { amount: 7, iban: 'DE00-SECRET' } },
    });
    const line = JSON.stringify(await decision(decisionId));
    expect(line).toContain(decisionId);
    expect(line).not.toContain('SECRET');
  });
});
