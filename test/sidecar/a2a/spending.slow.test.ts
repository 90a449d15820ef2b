// A called agent spends from its caller's limits. Results are checked against the model provider's meter.

import { defaultTextMapGetter, defaultTextMapSetter, ROOT_CONTEXT } from '@opentelemetry/api';
import { W3CBaggagePropagator } from '@opentelemetry/core';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { sendCall } from '../../send-call.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { readUsed, untilHeld, untilNothingOpen } from '../front-ends/http/books.ts';
import { askChat, type ChatOutcome, chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { type AgentOptions, type Job, startAgent } from './agent.ts';
import { ask, begin, connect, govern, listTasks, toMessage } from './world.ts';

useVirtualTime();

const DENY = 'onLimit: {action: Deny}';
const calls = (name: string, per: string, limit: number): string =>
  `{name: ${name}, match: {kinds: [LLM]}, per: [${per}], unit: Requests, budget: {limit: ${limit}, period: Total}, ${DENY}}`;

let provider: Provider;
beforeEach(async () => {
  provider = await createProvider({ behaviour: { outputTokens: 200 } });
});
afterEach(() => provider.close());

/** The headers that OpenTelemetry propagates from the message to the agent's own calls. */
function propagated(job: Job | undefined): Record<string, string> {
  const propagator = new W3CBaggagePropagator();
  const headers = {};
  propagator.inject(
    propagator.extract(ROOT_CONTEXT, job?.headers, defaultTextMapGetter),
    headers,
    defaultTextMapSetter,
  );
  return headers;
}

function chat(url: string, headers: Record<string, string> = {}, fields = {}): Promise<ChatOutcome> {
  return askChat({ openaiBaseUrl: `${url}/openai/v1` }, chatBody(fields), headers);
}

/** Calls until one is denied, and returns the number that were allowed. */
async function spendAll(url: string, headers: Record<string, string> = {}): Promise<number> {
  let allowed = 0;
  while (allowed < 20 && (await chat(url, headers)).status === 200) allowed += 1;
  return allowed;
}

describe('on one sidecar', () => {
  async function start(policies: string, options: AgentOptions = {}) {
    const agent = await startAgent(options);
    const governed = await govern(policies, { researcher: agent.url, openai: provider.openaiBaseUrl });
    const [planner, researcher] = [`${governed.url}/run/one/@planner`, `${governed.url}/@researcher`];
    const client = await connect(`${planner}/upstream/researcher`, 'JSONRPC', { 'flyball-user': 'ann' });
    return { agent, governed, planner, researcher, client };
  }

  it.each(['session', 'user', 'agent', 'agent, session'])(
    'caller and callee share one budget and use exactly its limit (per: %s)',
    async (per) => {
      const { agent, planner, researcher, client } = await start(policyOf([calls('five', per, 5)]));
      await chat(planner, { 'flyball-user': 'ann' });
      await chat(planner, { 'flyball-user': 'ann' });
      await begin(client);
      expect(await spendAll(researcher, propagated(agent.jobs[0]))).toBe(3);
      expect(await spendAll(planner, { 'flyball-user': 'ann' })).toBe(0);
      expect(provider.meter.total().calls).toBe(5);
    },
  );

  it("the callee's own limit applies too, and a shared bucket is charged once", async () => {
    const { agent, governed, planner, researcher, client } = await start(
      policyOf([calls('each', 'agent', 5), calls('all', '', 100)]),
    );
    for (let call = 0; call < 3; call++) await chat(researcher);
    await begin(client);
    expect(await spendAll(researcher, propagated(agent.jobs[0]))).toBe(2);
    expect(await spendAll(planner)).toBe(3);
    expect(await readUsed(governed)).toMatchObject({ all: 8 });
  });

  it('the caller is charged the provider-reported tokens, including for streams', async () => {
    const tokens = `{name: tokens, match: {when: 'call.agent == "planner"'}, unit: TotalTokens, budget: {limit: 1M, period: Total}}`;
    const { agent, governed, researcher, client } = await start(policyOf([tokens]));
    await begin(client);
    for (const stream of [false, true]) await chat(researcher, propagated(agent.jobs[0]), { stream });
    agent.jobs[0]?.end('COMPLETED');
    await untilNothingOpen(governed);
    const { inputTokens, outputTokens } = provider.meter.total();
    expect(await readUsed(governed)).toEqual({ tokens: inputTokens + outputTokens });
  });

  it("a denial names the agent whose limit was exceeded, and the denied call is not charged to the callee's limits", async () => {
    const { agent, planner, researcher, client } = await start(policyOf([calls('each', 'agent', 2)]));
    await spendAll(planner);
    await begin(client);
    const { status, text } = await chat(researcher, propagated(agent.jobs[0]));
    expect([status, text]).toEqual([
      429,
      expect.stringContaining('an agent that delegated the work to this one'),
    ]);
    expect(await spendAll(researcher)).toBe(2);
  });

  it("a callee is not charged if it disconnects while the caller's limit holds its call", async () => {
    const rate = `{name: rate, match: {kinds: [LLM]}, per: [agent], unit: Requests, rates: [{limit: 1, window: 50s}], onLimit: {action: Hold, maxWait: 60s}}`;
    const { agent, governed, planner, researcher, client } = await start(policyOf([rate]));
    await chat(planner);
    await begin(client);
    const leaving = new AbortController();
    const headers = { ...propagated(agent.jobs[0]), 'x-stainless-timeout': '600' };
    const body = JSON.stringify(chatBody({}));
    const held = sendCall(`${researcher}/openai/v1/chat/completions`, body, headers, leaving.signal);
    await untilHeld(governed, 1);
    leaving.abort();
    await expect(held).rejects.toThrow();
    await untilHeld(governed, 0);
    expect((await chat(researcher)).status).toBe(200);
  });

  it("the callee's tool calls are counted, but the callee does not inherit the caller's slots or tool restrictions", async () => {
    const { agent, planner, researcher, client } = await start(
      policyOf(
        [
          `{name: slot, per: [session], unit: Concurrency, max: 1, ${DENY}}`,
          `{name: mails, match: {tools: [mail]}, per: [session], unit: ToolCalls, budget: {limit: 1, period: Total}}`,
        ],
        `  restrictedCalls: [{tools: [search], when: 'call.agent == "planner"'}]\n`,
      ),
    );
    const use = async (url: string, tool: string, headers = {}) =>
      (await fetch(`${url}/upstream/researcher/${tool}`, { headers })).status;
    await begin(client);
    const baggage = propagated(agent.jobs[0]);
    // 404 shows that the calls were forwarded: the agent's server does not serve these paths.
    expect([await use(researcher, 'search', baggage), await use(researcher, 'mail', baggage)]).toEqual([
      404, 404,
    ]);
    await client.cancelTask({ id: agent.jobs[0]?.taskId ?? '', tenant: '', metadata: {} });
    expect([await use(planner, 'search'), await use(planner, 'mail')]).toEqual([403, 429]);
  });

  it("both the caller's session and the message's context are charged", async () => {
    const { agent, planner, researcher, client } = await start(policyOf([calls('five', 'session', 5)]));
    await chat(planner);
    await begin(client, { contextId: 'talk' });
    expect(await spendAll(researcher, propagated(agent.jobs[0]))).toBe(4);
    expect(await spendAll(planner, { 'flyball-session': 'talk' })).toBe(1);
  });

  it('a forged or expired delegation id charges no other agent', async () => {
    const { agent, planner, researcher, client } = await start(policyOf([calls('each', 'agent', 4)]), {
      reply: async () => 'done',
    });
    await ask(client, 'hello');
    await chat(researcher, { baggage: `flyball.delegation=${crypto.randomUUID()},flyball.agent=planner` });
    expect(await spendAll(researcher, propagated(agent.jobs[0]))).toBe(3);
    expect(await spendAll(planner)).toBe(4);
  });

  it('the sidecar replaces a caller-supplied delegation id in the baggage header, and issues a new id for each hop', async () => {
    const { agent, planner, researcher } = await start(policyOf([calls('all', '', 9)]));
    const written = { baggage: `team=blue,flyball.delegation=${crypto.randomUUID()}` };
    await begin(await connect(`${planner}/upstream/researcher`, 'JSONRPC', written));
    const baggage = String(agent.jobs[0]?.headers.baggage);
    expect(baggage).toMatch(/^flyball\.delegation=[\w-]{36},team=blue$/);
    expect(written.baggage).not.toContain(baggage.split(',')[0]);
    const next = await connect(`${researcher}/upstream/researcher`, 'JSONRPC', { baggage });
    await begin(next);
    expect(agent.jobs[1]?.headers.baggage).not.toContain(baggage.split(',')[0]);
  });

  it('the caller is still charged after it disconnects', async () => {
    const { agent, governed, planner, researcher, client } = await start(
      policyOf([calls('each', 'agent', 3)]),
    );
    const leaving = new AbortController();
    const sending = client.sendMessage(toMessage('go'), { signal: leaving.signal });
    await idle();
    expect(agent.jobs).toHaveLength(1);
    leaving.abort();
    await expect(sending).rejects.toThrow();
    await untilNothingOpen(governed);
    await chat(researcher, propagated(agent.jobs[0]));
    expect(await spendAll(planner)).toBe(2);
  });

  it("stopping the caller's session denies only the calls made on the caller's behalf", async () => {
    const limits = [calls('all', '', 9)];
    const { agent, governed, researcher, client } = await start(policyOf(limits), {
      ignoresCancellations: true,
    });
    await begin(client);
    governed.change(policyOf(limits, '  stops: [{session: one}]\n'));
    expect((await chat(researcher, propagated(agent.jobs[0]))).status).toBe(403);
    expect((await chat(researcher)).status).toBe(200);
  });

  it.each([
    ['  sessions: {maxSubagentDepth: 2}\n', 3],
    ['', 17],
  ])('mutual recursion between two agents ends at the depth limit: %j', async (bound, messages) => {
    const reply = async (job: Job): Promise<string> => {
      const name = agent.jobs.length % 2 === 0 ? 'planner' : 'researcher';
      const other = await connect(`${governed.url}/@${name}/upstream/researcher`);
      const answer = await other.sendMessage(toMessage('again'), { serviceParameters: propagated(job) });
      return 'parts' in answer ? String(answer.parts[0]?.content?.value) : '';
    };
    const { agent, governed, client } = await start(policyOf([calls('all', '', 9)], bound), { reply });
    expect(await ask(client, 'go')).toMatch(/depth|chain of calls/);
    expect(agent.jobs).toHaveLength(messages);
  });
});

describe('on two sidecars with a control plane', () => {
  let world: ControlWorld;
  beforeEach(() => {
    world = new ControlWorld();
  });
  afterEach(() => world.close());

  const OF_PLANNER = '  selector: {matchLabels: {app: planner}}\n';

  /** The planner's session is its pod. */
  async function start(limit: string, { calleeNamespace = 'default', selector = OF_PLANNER } = {}) {
    const policy = policyOf([limit], selector);
    const replica = await world.start(policy.replace('{name: test}', '{name: test, namespace: default}'));
    const agent = await startAgent();
    const join = (name: string, namespace: string): Promise<Governed> =>
      govern(
        undefined,
        { researcher: agent.url, openai: provider.openaiBaseUrl },
        {
          workload: { agent: name, pod: `${name}-0`, tenant: namespace },
          settings: {
            control: { addresses: [replica.address], isEncrypted: false },
            labels: new Map([['app', name]]),
            namespace,
          },
        },
      );
    const [planner, researcher] = [
      await join('planner', 'default'),
      await join('researcher', calleeNamespace),
    ];
    const client = await connect(`${planner.url}/upstream/researcher`);
    await begin(client);
    return { agent, replica, planner, researcher, client, join, baggage: propagated(agent.jobs[0]) };
  }

  it.each([
    ['session', 'the caller', OF_PLANNER],
    ['agent', 'the caller', OF_PLANNER],
    ['session', 'both', ''],
  ])(
    'exactly 30 of 120 calls are allowed in total under a budget per %s that selects %s',
    async (per, _, selector) => {
      const { planner, researcher, baggage } = await start(calls('thirty', per, 30), { selector });
      expect((await chat(researcher.url, baggage)).status).toBe(200);
      await Promise.all(
        Array.from({ length: 60 }, () => [chat(planner.url), chat(researcher.url, baggage)]).flat(),
      );
      // One sidecar's unused share becomes available to the other.
      await settled();
      await spendAll(planner.url);
      await spendAll(researcher.url, baggage);
      expect(provider.meter.total().calls).toBe(30);
      expect((await chat(researcher.url)).status).toBe(200);
    },
  );

  it("the callee's calls are charged to the bucket for the caller's label, even though the callee lacks that label", async () => {
    const { planner, researcher, baggage } = await start(calls('five', '"label:app"', 5));
    await settled();
    await spendAll(researcher.url, baggage);
    expect(provider.meter.total().calls).toBe(5);
    expect([await spendAll(planner.url), provider.meter.total().calls]).toEqual([0, 5]);
  });

  it("the caller's strict token budget caps the callee's responses and is never exceeded", async () => {
    const { planner, researcher, baggage } = await start(
      '{name: tokens, per: [session], unit: TotalTokens, reserve: Strict, budget: {limit: 3000, period: Total}}',
    );
    const large = { max_completion_tokens: 100_000 };
    await chat(planner.url, {}, large);
    const first = await chat(researcher.url, baggage, large);
    expect(Number(first.headers.get('flyball-output-cap'))).toBeGreaterThan(0);
    for (let call = 0; call < 20; call++) await chat(researcher.url, baggage, large);
    const { inputTokens, outputTokens } = provider.meter.total();
    expect(inputTokens + outputTokens).toBeGreaterThan(1_500);
    expect(inputTokens + outputTokens).toBeLessThanOrEqual(3_000);
    expect(await readUsed(researcher)).toEqual({});
  });

  it("an agent in another namespace cannot spend the caller's budget", async () => {
    const { planner, researcher, baggage } = await start(calls('three', 'session', 3), {
      calleeNamespace: 'other',
    });
    expect(await spendAll(researcher.url, baggage)).toBe(20);
    expect(await spendAll(planner.url)).toBe(3);
  });

  it('the delegation id expires with the task and never appears in task lists', async () => {
    const { agent, planner, baggage, join } = await start(calls('three', 'session', 3));
    agent.jobs[0]?.end('COMPLETED');
    await settled();
    expect(await listTasks(planner.url)).toMatchObject([{ status: 'succeeded' }]);
    expect(await spendAll((await join('late', 'default')).url, baggage)).toBe(20);
  });

  it('during a control plane outage, new messages are denied, as are calls on behalf of an unknown caller', async () => {
    const { agent, replica, researcher, client, baggage } = await start(calls('three', 'session', 3));
    await replica.close();
    await expect(begin(client)).rejects.toThrow(/could not record which agent pays/);
    expect((await chat(researcher.url, baggage)).status).toBe(503);
    expect([agent.jobs.length, provider.meter.total().calls]).toEqual([1, 0]);
  });
});
