// Tests limits on the sum of a tool argument, in every protocol that carries arguments.

import { expect, it, onTestFinished } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import type { LogEntry } from '../../../sidecar/observe/records/decision-log.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { sendCall } from '../../send-call.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { startControlled } from '../control/controlled.ts';
import { refused } from '../front-ends/grpc/limits-client.ts';
import { startWorld, TOOL } from '../front-ends/grpc/world.ts';
import { readUsed } from '../front-ends/http/books.ts';
import { type Governed, policyOf } from '../governed.ts';
import { ask, HEADERS, PLAIN, startScripted } from '../steps/model-tools/forms.ts';

useVirtualTime();

const TOTAL = 'budget: {limit: 100, period: Total}';
const sum = (argument: string, bound = TOTAL, per = ''): string =>
  `{name: ${argument}, match: {tools: [refund]}, per: [${per}], unit: ArgumentSum, argument: ${argument}, ${bound}}`;
const upstreams = { shop: '/tools' };

function refund({ url }: Pick<Governed, 'url'>, args: object, upstream = 'shop'): Promise<Response> {
  return sendCall(`${url}/upstream/${upstream}/refund`, JSON.stringify(args), HEADERS);
}

it('shares one argument sum across HTTP, MCP and gRPC', async () => {
  const world = await startWorld(policyOf([sum('amount')]), { upstreams });
  const overMcp = async (amount: number): Promise<Response> => {
    const params = { name: 'refund', arguments: { amount } };
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params });
    return sendCall(`${world.url}/v1/mcp/shop/request`, body, HEADERS);
  };
  const overGrpc = (amount: number) =>
    world.client.reserve({ call: { ...TOOL, tool: 'refund', args: { amount } } });
  expect((await refund(world, { amount: '30.25' })).status).toBe(200);
  await (await overMcp(30.25)).body?.cancel();
  await overGrpc(30.25);
  expect(world.remaining('amount')).toBe(9.25);
  const said = 'limit 100, left 9.25, requested more';
  expect(await (await refund(world, { amount: 10 })).text()).toContain(said);
  expect(await (await overMcp(10)).json()).toMatchObject({
    result: { isError: true, content: [{ text: expect.stringContaining(said) }] },
  });
  expect(
    JSON.stringify(await refused(overGrpc(10)), (_, value) => (typeof value === 'bigint' ? 0 : value)),
  ).toContain(said);
  const unread = await refund(world, { amount: -5 });
  expect([unread.status, await unread.text()]).toEqual([
    403,
    expect.stringContaining('sums the argument amount'),
  ]);
});

it("counts a model's tool call only once when the agent executes it, and withholds a call that exceeds the limit", async () => {
  const governed = await startScripted(policyOf([sum('amount', TOTAL, 'session')]));
  const run = { url: `${governed.url}/run/one` };
  const content = [60, 50].map((amount) => ({
    type: 'tool_use',
    id: `t${amount}`,
    name: 'refund',
    input: { amount },
  }));
  void governed.answer({ content });
  const answer = await ask(run, PLAIN.anthropic, {}, { headers: { 'x-claude-code-session-id': 's' } });
  expect([answer.includes('"t60"'), answer.includes('"t50"')]).toEqual([true, false]);
  void governed.answer({});
  expect((await refund(run, { amount: 60 }, 'raw')).status).toBe(200);
  const left = (session: string) =>
    governed.sidecar.limits({ agent: undefined, verifiedUser: undefined, user: undefined, session }).limits[0]
      ?.remaining;
  expect([left('s'), left('one')]).toEqual([40, 100]);
});

it('denies a call without arguments, even if a model has requested a call to the same tool', async () => {
  const governed = await startScripted(policyOf([sum('amount')]));
  void governed.answer({ content: [{ type: 'tool_use', id: 't', name: 'refund', input: { amount: 1 } }] });
  await ask(governed, PLAIN.anthropic);
  void governed.answer({});
  const { headers } = await fetch(`${governed.url}/upstream/raw/refund/5000?a=1`, { method: 'POST' });
  expect(headers.get('flyball-reason')).toBe('ARGUMENT_NOT_SUMMED');
  expect((await refund(governed, { amount: 1 }, 'raw')).status).toBe(200);
  expect(await readUsed(governed)).toEqual({ amount: 1 });
});

it('logs neither the summed argument nor the remaining amount, from which the argument could be derived', async () => {
  const world = await startWorld(policyOf([sum('amount')]), { upstreams });
  for (const amount of [61.25, 47.75, 813.5]) {
    const answer = await refund(world, { amount });
    const entry = (await world.decision(answer.headers.get('flyball-decision') ?? '')) as LogEntry;
    expect(entry.decision.limits).toMatchObject([{ quota: 100_000_000, remaining: 0, requested: 0 }]);
    expect(describeDecision(entry)).toMatch(/: 100 .*; arguments and their sums are not recorded/);
    if (!answer.ok) expect(await answer.json()).toMatchObject({ flyball: { limit: { requested: 0 } } });
  }
});

it.each([TOTAL, 'rates: [{limit: 100, window: 744h}]'])(
  'enforces the sum across all pods: %s',
  async (bound) => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const { address } = await world.start(
      policyOf([sum('amount', bound), sum('items', bound)], '  failureMode: Closed\n'),
    );
    const one = await startControlled([address], { upstreams, workload: { pod: 'one' } });
    const two = await startControlled([address], { upstreams, workload: { pod: 'two' } });
    const statuses: number[] = [];
    for (const [pod, amount, items] of [
      [one, 60.5, 1],
      [two, 40, 1],
      [two, 39.5, 90],
      [one, 0, 10],
      [one, 0, 9],
      [one, 0, undefined],
      [two, 101, 0],
    ] as const) {
      await idle();
      const { status } = await refund(pod, { amount, items });
      statuses.push(status);
    }
    expect(statuses).toEqual([200, 429, 200, 429, 200, 403, 413]);
  },
);
