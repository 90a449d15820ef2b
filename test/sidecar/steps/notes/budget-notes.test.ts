// Budgets with `tellModelAtPercent`, through real sidecars. The provider rejects a history whose prefix has changed.

import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { call, say, think } from '../../../../examples/provider/script/script.ts';
import { createFolder } from '../../../folder.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { PATIENT, startAsking } from '../approvals/world.ts';
import { PLAIN, post, start } from '../model-tools/forms.ts';
import { poll } from '../runaways/loops.ts';
import { Agent, findCacheMisses, notesIn, WORDY_WORKER, WORKER } from './agent.ts';

const clock = useVirtualTime();

const THINKING = { thinking: { type: 'adaptive' } };
const PROVIDER = { script: WORKER, checksPrefix: true };
const GREETER = { script: () => [say('Hello.')] };
const NONE = undefined;
const ANYONE = { agent: NONE, verifiedUser: NONE, user: NONE, session: NONE };

function budgetOf(unit: string, limit: number | string, percent: number, more = ''): string {
  const budget = `{limit: ${JSON.stringify(limit)}, period: Total, tellModelAtPercent: ${percent}}`;
  return policyOf([`{name: all, unit: ${unit}, budget: ${budget}, ${more}}`]);
}

function startWith(policies: string, more: Partial<GovernedOptions> = {}): Promise<Governed> {
  return start({ policies, provider: PROVIDER, ...more });
}

/** The notes in each request that the provider has received. */
function notesAt({ provider }: Governed): string[][] {
  return provider.exchanges.map(({ conversation }) => notesIn(conversation.entries));
}

function countNotes(governed: Governed): number[] {
  return notesAt(governed).map(({ length }) => length);
}

async function change(governed: Governed, policies: string): Promise<void> {
  const { revision } = governed.sidecar.limits(ANYONE);
  governed.change(policies);
  await idle();
  expect(governed.sidecar.limits(ANYONE).revision).toBeGreaterThan(revision);
}

describe.each(['anthropic', 'chat', 'responses', 'gemini'] as const)('a budget note in the %s API', (api) => {
  it('tells the model the remaining budget once, and keeps the note at the same position', async () => {
    const governed = await startWith(budgetOf('Requests', 10, 30));
    const agent = new Agent(governed, api, api === 'anthropic' ? THINKING : {});
    expect(await agent.run()).toEqual({ state: 'finished', outcomes: [NONE, NONE, NONE, 'told', NONE] });
    const note = expect.stringMatching(/nearly spent: 7 requests left.*Finish or save your work/);
    expect(notesAt(governed)).toEqual([[], [], [], [note], [note]]);
    expect(findCacheMisses(governed.provider.exchanges)).toEqual([]);
    expect(JSON.stringify(agent.history)).not.toContain('Flyball');
  });
});

describe('budget reserved for the final response', () => {
  it.each([
    ['Requests', 6, ''],
    ['USD', '0.05', ''],
    ['USD', '0.05', 'reserve: Strict'],
    ['TotalTokens', 30_000, ''],
    ['TotalTokens', 30_000, 'reserve: Strict'],
    ['InputTokens', 20_000, ''],
    ['OutputTokens', 6_000, 'reserve: Strict'],
  ])(
    'the model finishes within the budget even if its usage jumps past the warning threshold: %s %s %s',
    async (unit, limit, more) => {
      const governed = await startWith(budgetOf(unit, limit, 99, more), {
        provider: { ...PROVIDER, script: WORDY_WORKER },
      });
      const { state, outcomes } = await new Agent(governed).run();
      expect([state, outcomes.filter(Boolean)]).toEqual(['finished', ['told']]);
      const left = Number(governed.sidecar.limits(ANYONE).limits[0]?.remaining) / Number(limit);
      expect(left).toBeGreaterThanOrEqual(0);
      expect(left, 'told too early').toBeLessThan(0.5);
    },
  );

  it('under a strict budget, one response cannot use the entire remaining budget', async () => {
    const governed = await startWith(budgetOf('OutputTokens', 20_000, 90, 'reserve: Strict'), {
      provider: {},
    });
    const agent = new Agent(governed, 'anthropic', { max_tokens: 64_000 });
    const greedy = { 'x-provider-output-tokens': '64000' };
    expect((await agent.step(greedy)).decision.outputCap).toBeLessThanOrEqual(10_000);
    agent.say('Continue.');
    expect((await agent.step(greedy)).state).toBe('finished');
  });

  it('a model that ignores the budget note is denied at the same point as if no note had been sent', async () => {
    const provider = { script: () => [call('work', {})] };
    const governed = await startWith(budgetOf('Requests', 5, 40), { provider });
    expect((await new Agent(governed).run()).outcomes).toEqual([NONE, NONE, 'told', NONE, NONE, NONE]);
    expect(governed.provider.exchanges).toHaveLength(5);
  });
});

describe('budget notes in conversations', () => {
  it('each conversation gets one note, even if several start with the same message', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 10));
    const agents = [new Agent(governed), new Agent(governed)];
    for (let round = 0; round < 3; round++) for (const agent of agents) await agent.step();
    expect(countNotes(governed)).toEqual([0, 0, 1, 1, 1, 1]);
    expect(notesAt(governed).slice(4)).toEqual(notesAt(governed).slice(2, 4));
    expect(governed.provider.problems()).toEqual([]);
  });

  it("a note in a forked conversation leaves the parent's history unchanged", async () => {
    const governed = await startWith(budgetOf('Requests', 20, 10));
    const [parent, fork] = [new Agent(governed), new Agent(governed)];
    await parent.step();
    fork.history.splice(0, 1, ...parent.history);
    fork.say('Summarize.');
    await parent.step();
    await fork.step();
    expect(await parent.run()).toEqual({ state: 'finished', outcomes: ['told', NONE] });
  });

  it('an agent that moves a context message to the end of each request gets one note', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5));
    const agent = new Agent(governed, 'gemini');
    const outcomes = [];
    for (let calls = 0; calls < 3; calls++) {
      const at = agent.history.length;
      agent.say(`It is ${calls} o'clock.`);
      outcomes.push((await agent.step()).decision.budgetNote?.outcome);
      agent.history.splice(at, 1);
    }
    expect([outcomes, countNotes(governed)]).toEqual([
      [NONE, 'told', NONE],
      [0, 1, 1],
    ]);
  });

  it('a retried request gets the same note and an identical body', async () => {
    const bodies: string[] = [];
    const behaviour = ({ body }: { body: Buffer }) =>
      bodies.push(String(body)) === 2 ? { status: 500 } : {};
    const governed = await startWith(budgetOf('Requests', 20, 5), { provider: { ...PROVIDER, behaviour } });
    const agent = new Agent(governed);
    expect(await agent.run()).toEqual({ state: 500, outcomes: [NONE, 'told'] });
    expect(await agent.run()).toEqual({ state: 'finished', outcomes: [NONE, NONE] });
    expect(bodies[2]).toBe(bodies[1]);
  });

  it('neither a retry nor the next request gets a note if the budget was raised before the retry', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5));
    const agent = new Agent(governed);
    await agent.step();
    await agent.step({ 'x-provider-status': '500' });
    await change(governed, budgetOf('Requests', 2_000, 5));
    expect([(await agent.step()).state, (await agent.step()).state]).toEqual(['working', 'working']);
    expect(countNotes(governed).slice(-2)).toEqual([0, 0]);
  });

  it('the note is inserted before a trailing system message, and stays valid when cache markers move', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5));
    const agent = new Agent(governed, 'anthropic', THINKING);
    await agent.step();
    const marked = { type: 'text', text: 'Hurry.', cache_control: { type: 'ephemeral' } };
    const at = agent.history.push(
      { role: 'user', content: [marked] },
      { role: 'system', content: 'Be brief.' },
    );
    await agent.step();
    agent.history[at - 2] = { role: 'user', content: 'Hurry.' };
    expect(await agent.run()).toEqual({ state: 'finished', outcomes: [NONE] });
  });

  it('a chat message gets the same note whether its content is a string or a part with a cache marker', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5));
    const agent = new Agent(governed, 'chat');
    await agent.step();
    const result = { ...agent.history[2] };
    agent.history[2] = {
      ...result,
      content: [{ type: 'text', text: 'ok', cache_control: { type: 'ephemeral' } }],
    };
    await agent.step();
    agent.history[2] = result;
    await agent.step();
    const [, marked, plain] = governed.provider.exchanges.map(
      ({ request }) => JSON.parse(String(request)).messages[2],
    );
    expect(plain.content).toContain('nearly spent');
    expect(marked.content).toMatchObject([{ text: plain.content }]);
  });

  it('forked conversations that wait concurrently get the same note', async () => {
    const limits = '  - {name: one, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}\n';
    const governed = await startWith(`${budgetOf('Requests', 20, 5)}${limits}`);
    const agents = [new Agent(governed), new Agent(governed), new Agent(governed)] as const;
    await agents[0].step();
    for (const [at, agent] of agents.entries()) {
      agent.history.splice(0, Number.POSITIVE_INFINITY, ...agents[0].history.slice(0, 3));
      agent.say(`Take part ${at}.`);
    }
    const ends = await Promise.all(agents.map((agent) => agent.run({ 'x-provider-think-ms': '20' })));
    expect(ends.map(({ state }) => state)).toEqual(['finished', 'finished', 'finished']);
    expect(new Set(notesAt(governed).flat()).size).toBe(1);
  });

  it('a request may have both a budget note and a runaway note', async () => {
    const governed = await startWith(`${budgetOf('Requests', 40, 2)}  anomaly: {action: Throttle}\n`);
    for (let polls = 0; countNotes(governed).at(-1) !== 2 && polls < 12; polls++) await poll(governed, polls);
    expect(notesAt(governed).at(-1)).toEqual([
      expect.stringContaining('39 requests left'),
      expect.stringContaining('process_log'),
    ]);
  });

  it('raising the budget withdraws the note, and a new note is sent near the new limit', async () => {
    const governed = await startWith(budgetOf('Requests', 6, 30));
    const agent = new Agent(governed, 'anthropic', THINKING);
    await agent.run();
    await change(governed, budgetOf('Requests', 12, 50));
    agent.say('Continue.');
    expect(await agent.run()).toEqual({ state: 'finished', outcomes: ['resumed', NONE, 'told', NONE] });
    expect(findCacheMisses(governed.provider.exchanges)).toEqual([]);
  });

  it('a new period withdraws the note, and a new note is sent when the budget runs low again', async () => {
    const governed = await startWith(budgetOf('Requests', 10, 60).replace('Total', 'Day'));
    const agent = new Agent(governed, 'anthropic', THINKING);
    await agent.run();
    clock.suspend(86_400_000);
    agent.say('Continue.');
    const { state, outcomes } = await agent.run();
    expect([state, outcomes.filter(Boolean)]).toEqual(['finished', ['resumed', 'told']]);
  });

  it('the note is withdrawn when a call is sent after waiting for a top-up', async () => {
    const policies = budgetOf('Requests', 4, 50, 'onLimit: {action: Ask}');
    const asking = await startAsking({
      policies,
      provider: { ...PROVIDER, script: () => [think('Next.'), call('work', {})] },
    });
    const agent = new Agent(asking, 'anthropic', THINKING);
    for (let calls = 0; calls < 4; calls++) await agent.step();
    const [{ decision }] = await Promise.all([agent.step(PATIENT), asking.person.answerNext(true, '20')]);
    expect(decision.budgetNote?.outcome).toBe('resumed');
    expect((await agent.step()).state).toBe('working');
    expect(countNotes(asking)).toEqual([0, 1, 1, 1, 2, 2]);
  });

  it('a later process without tellModelAtPercent reinserts the saved note and then withdraws it', async () => {
    const folder = createFolder({});
    onTestFinished(() => folder.remove());
    const first = await startGoverned({
      policies: budgetOf('Requests', 4, 50),
      provider: PROVIDER,
      settings: { state: folder.path },
    });
    onTestFinished(() => first.close());
    const agent = new Agent(first, 'anthropic', THINKING);
    await agent.run();
    await first.sidecar.close();
    agent.say('Continue.');
    const upstreams = new Map([['anthropic', new URL(first.provider.anthropicBaseUrl)]]);
    const policies = policyOf(['{name: calls, unit: Requests, rates: [{limit: 99, window: 1m}]}']);
    agent.sidecar = await start({ policies, parts: { upstreams } });
    expect((await agent.step()).state, 'without the saved note').toBe(400);
    agent.sidecar = await start({ policies, parts: { upstreams }, settings: { state: folder.path } });
    expect(await agent.step()).toMatchObject({
      state: 'working',
      decision: { budgetNote: { outcome: 'resumed' } },
    });
  });

  it('a note that version 0.4 saved is repeated in its own words', async () => {
    const released = 'The budget for this work is nearly spent: 2 requests left. Start nothing new.';
    const folder = createFolder({});
    onTestFinished(() => folder.remove());
    const options = { provider: { script: WORKER }, settings: { state: folder.path } };
    const first = await startWith(budgetOf('Requests', 4, 50), options);
    const agent = new Agent(first, 'anthropic', THINKING);
    await agent.run();
    await first.sidecar.close();
    for (const file of globSync(folder.pathOf('notes/**/*.json')))
      writeFileSync(file, readFileSync(file, 'utf8').replace(/The budget for[^"]*/, released));
    agent.say('Continue.');
    const second = await startWith(budgetOf('Requests', 99, 50), options);
    agent.sidecar = second;
    await agent.step();
    expect(notesAt(second)[0]?.[0]).toContain(released);
  });

  it('a note stays valid alongside a withheld tool call', async () => {
    const script: typeof WORKER = ({ entries }) => {
      const calls = entries.filter(({ kind }) => kind === 'call').length;
      return [think('Next.'), calls < 4 ? call(calls === 1 ? 'delete_all' : 'work', {}) : say('Done.')];
    };
    const policies = `${budgetOf('Requests', 20, 5)}  restrictedTools: ["delete_*"]\n`;
    const governed = await startWith(policies, { provider: { ...PROVIDER, script } });
    expect((await new Agent(governed, 'anthropic', THINKING).run()).state).toBe('finished');
    expect(countNotes(governed)).toEqual([0, 1, 1, 1, 1]);
  });
});

describe('budget notes in forked conversations', () => {
  const forkOf = (parent: Agent, fields: object = THINKING): Agent => {
    const fork = new Agent(parent.sidecar, 'anthropic', fields);
    fork.history.splice(0, 1, ...parent.history);
    return fork;
  };

  it.each([
    ['after the budget was raised', 2_000, THINKING],
    ['with a model that the budget does not match', 20, { ...THINKING, model: 'claude-sonnet-4-5' }],
  ])(
    'the note is withdrawn in a fork but kept in the parent conversation: fork %s',
    async (_, limit, fields) => {
      const policyWith = (most: number) =>
        budgetOf('Requests', most, 5, 'match: {models: ["claude-haiku*"]}');
      const governed = await startWith(policyWith(20));
      const parent = new Agent(governed, 'anthropic', THINKING);
      await parent.step();
      const fork = forkOf(parent, fields);
      fork.say('Summarize.');
      await parent.step();
      if (limit !== 20) await change(governed, policyWith(limit));
      expect((await fork.step()).decision.budgetNote?.outcome).toBe('resumed');
      for (const agent of [parent, fork]) await agent.step();
      expect(governed.provider.problems()).toEqual([]);
    },
  );

  it.each([200, 500])(
    'a note covered by a thinking signature is preserved when the request is retried after status %d',
    async (status) => {
      const governed = await startWith(budgetOf('Requests', 20, 5));
      const parent = new Agent(governed, 'anthropic', THINKING);
      await parent.step();
      const fork = forkOf(parent);
      await parent.step();
      if (status === 500) await fork.step({ 'x-provider-status': '500' });
      await change(governed, budgetOf('Requests', 2_000, 5));
      await fork.step();
      for (const agent of [parent, fork]) expect((await agent.step()).state).toBe('working');
    },
  );

  it('a retry adds no note to a history that was signed without one', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 10));
    const parent = new Agent(governed, 'anthropic', THINKING);
    await parent.step();
    const fork = forkOf(parent);
    await parent.step();
    await fork.step();
    for (const agent of [parent, fork])
      expect(await agent.run()).toEqual({ state: 'finished', outcomes: ['told', NONE] });
  });

  it('a new conversation with the same text does not inherit an outdated note', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 10, 'per: [session]'), { provider: GREETER });
    await new Agent(governed, 'chat').step({ 'flyball-session': 'first' });
    for (const session of ['first', 'second']) {
      const agent = new Agent(governed, 'chat');
      await agent.step({ 'flyball-session': 'first' });
      agent.say('Continue.');
      await agent.step({ 'flyball-session': session });
    }
    expect(countNotes(governed)).toEqual([0, 0, 1, 0, 0]);
  });
});

describe('under a per-user budget', () => {
  const [ANN, BOB] = [{ 'flyball-user': 'ann' }, { 'flyball-user': 'bob' }];

  it("a note does not reach another user's conversation with the same text", async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5, 'per: [user]'), { provider: GREETER });
    const agent = new Agent(governed, 'chat');
    for (const user of [ANN, ANN, BOB, ANN]) {
      await agent.step(user);
      agent.say('Continue.');
    }
    expect(countNotes(governed)).toEqual([0, 1, 0, 1]);
  });

  it("when a conversation's user changes, a note covered by a thinking signature stays in the history and is withdrawn", async () => {
    const governed = await startWith(budgetOf('Requests', 20, 10, 'per: [user]'));
    const agent = new Agent(governed, 'anthropic', THINKING);
    await agent.run(ANN);
    agent.say('Continue.');
    expect((await agent.step(BOB)).decision.budgetNote?.outcome).toBe('resumed');
    expect(governed.provider.problems()).toEqual([]);
  });
});

it("processes that share a state folder reinsert each other's notes, including notes saved after startup", async () => {
  const folder = createFolder({});
  onTestFinished(() => folder.remove());
  const userFolder = folder.path;
  const first = await startWith(budgetOf('Requests', 20, 5), { parts: { userFolder } });
  const upstreams = new Map([['anthropic', new URL(first.provider.anthropicBaseUrl)]]);
  const policies = policyOf(['{name: calls, unit: Requests, rates: [{limit: 99, window: 1m}]}']);
  const second = await start({ policies, parts: { upstreams, userFolder } });
  const agent = new Agent(first, 'anthropic', THINKING);
  for (const sidecar of [first, first, second, first]) {
    agent.sidecar = sidecar;
    expect((await agent.step()).state).toBe('working');
  }
  expect(countNotes(first)).toEqual([0, 1, 2, 3]);
});

describe('a budget note', () => {
  it('is reported as undelivered if the last turn is too long to parse', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5), { provider: GREETER });
    const agent = new Agent(governed, 'chat');
    await agent.step();
    for (let messages = 0; messages < 1_100; messages++) agent.say('Continue.');
    expect((await agent.step()).decision.budgetNote?.outcome).toBe('too-long');
  });

  it('is reported as undelivered, and the request is sent unchanged, if the call has no history (such as title generation)', async () => {
    const governed = await startWith(budgetOf('Requests', 2, 50));
    const { decision } = await new Agent(governed).step();
    expect(decision.budgetNote).toMatchObject({ outcome: 'no-history', limit: 'all' });
    expect(String(governed.provider.exchanges[0]?.request)).toContain('\n "messages": [\n');
    expect(countNotes(governed)).toEqual([0]);
  });

  it('is reported as undelivered while a provider-side tool waits for results', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5), { provider: {} });
    const agent = new Agent(governed);
    await agent.step();
    agent.history[1] = { role: 'assistant', content: [{ type: 'server_tool_use', id: 's', input: {} }] };
    agent.say('Continue.');
    expect((await agent.step()).decision.budgetNote?.outcome).toBe('not-accepted');
  });

  it('is reported as undelivered if other calls have used the reserved budget', async () => {
    const governed = await startWith(budgetOf('Requests', 4, 90));
    const agent = new Agent(governed);
    await agent.step();
    for (let calls = 0; calls < 3; calls++) await (await post(governed, PLAIN.chat)).text();
    expect((await agent.run()).outcomes).toEqual(['no-room']);
  });

  it('is reported as undelivered in Shadow mode, which changes no request', async () => {
    const governed = await startWith(budgetOf('Requests', 20, 5, 'mode: Shadow'));
    const agent = new Agent(governed);
    await agent.step();
    expect((await agent.step()).decision.budgetNote?.outcome).toBe('shadow');
    expect(countNotes(governed)).toEqual([0, 0]);
  });
});
