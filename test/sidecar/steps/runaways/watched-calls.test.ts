// Tests runaway detection through a real sidecar.

import { describe, expect, it } from 'vitest';
import { describeDecision } from '../../../../cli/explain/explain.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { everyUpstream } from '../../front-ends/http/scripted-upstream.ts';
import type { Governed } from '../../governed.ts';
import { startRecorder } from '../../tasks/world.ts';
import { PLAIN, post, start } from '../model-tools/forms.ts';
import { HASTY, historyOf, ITEMS, loop, POLL, poll, watching } from './loops.ts';

const clock = useVirtualTime();

/** Each response costs $0.015. */
const ANSWER = JSON.stringify({
  choices: [],
  usage: { prompt_tokens: 200_000, prompt_tokens_details: { cached_tokens: 200_000 }, completion_tokens: 0 },
});

async function startWatched(policies: string, status = 200, headers = {}) {
  const provider = await startRecorder((response) =>
    response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(ANSWER),
  );
  const upstreams = everyUpstream({ url: provider.url.origin });
  return {
    ...(await start({ policies, workload: { agent: 'coder' }, settings: { upstreams } })),
    sent: provider.calls,
  };
}

async function counted(governed: Governed): Promise<Record<string, number>> {
  const lines = (await governed.metrics()).matchAll(
    /^flyball_runaway_calls_total\{.*\bact="(\w+)".* (\d+)$/gm,
  );
  return Object.fromEntries([...lines].map(([, act, calls]) => [act, Number(calls)]));
}

async function explain({ sidecar }: Governed, headers: Headers | undefined): Promise<string> {
  await idle();
  const entry = sidecar.decision(headers?.get('flyball-decision') ?? '');
  expect(entry).toBeDefined();
  return entry === undefined ? '' : describeDecision(entry);
}

const NOTE =
  'The last 4 calls returned nothing new (`process_log` keeps returning the same result). Try a different approach or, if you are polling, wait longer between checks.';

it.each([
  {
    finding: 'was told to continue 8 times, and took no action',
    note: 'The last 14 responses took no action',
    held: 7,
    toItems: (at: number) => [
      { role: 'assistant', content: `Goodbye${'!'.repeat(at)}` },
      { role: 'user', content: 'Continue.' },
    ],
  },
  {
    finding: 'repeated an earlier call in 10 of its last 12 calls',
    note: '11 of the last 12 calls repeated an earlier call',
    held: 3,
    toItems: (at: number) => ITEMS.chat(at === 6 ? { args: {}, result: 'ok' } : POLL, `c${at}`, false),
  },
])('holds an agent that $finding', async ({ finding, note, held, toItems }) => {
  const governed = await startWatched(watching('Quarantine'));
  const messages: object[] = [{ role: 'user', content: 'Fix the build.' }];
  for (let at = 0; at < 14; at += 1) {
    messages.push(...toItems(at));
    await (await post(governed, PLAIN.chat, { messages }, { headers: HASTY })).text();
  }
  expect(governed.runaways).toEqual([`coder ${finding}. Each further call waits a minute.`]);
  expect(governed.sent.at(-1)?.body).toContain(note);
  expect(await counted(governed)).toMatchObject({ hold: held });
});

describe('a looping agent', () => {
  it.each(['anthropic', 'chat', 'responses', 'gemini'] as const)(
    'is warned, held and then stopped (%s)',
    async (api) => {
      const governed = await startWatched(watching('Quarantine'));
      const answers = await loop(governed, 18, { api });
      expect(answers.map(({ status }) => status)).toEqual([...Array(16).fill(200), 403, 403]);
      expect(governed.sent.findIndex(({ body }) => body.includes('[Flyball]'))).toBe(4);
      expect(governed.sent[4]?.body).toContain(NOTE);
      expect(answers[4]?.headers.get('flyball-runaway')).toBe(NOTE);
      expect(await counted(governed)).toEqual({ note: 4, hold: 8, stop: 1 });
      expect((await poll(governed, 1, { api, task: 'Another task.' })).status).toBe(200);
    },
  );

  it('gets no note that its signed thinking would depend on', async () => {
    const governed = await startWatched(watching('Throttle'));
    const answers = await loop(governed, 5, { api: 'anthropic', fields: { thinking: { type: 'adaptive' } } });
    expect(answers[4]?.headers.get('flyball-runaway')).toBe(NOTE);
    expect(governed.sent[4]?.body).not.toContain('[Flyball]');
  });

  it('has its notes repeated, up to a bound', async () => {
    const governed = await startWatched(watching('Throttle'));
    await loop(governed, 22);
    const counts = governed.sent.map(({ body }) => body.split('[Flyball]').length - 1);
    expect([counts.slice(3, 7), counts.slice(-3)]).toEqual([
      [0, 1, 2, 3],
      [16, 16, 16],
    ]);
  });

  it('leaves no note for a later run of its task that makes progress, even without call ids', async () => {
    const governed = await startWatched(watching('Throttle'));
    await loop(governed, 5, { api: 'gemini' });
    const work = ['fetch', 'patch', 'build', 'test'].map((name) => ({ args: { name }, result: name }));
    const steps = [...work, POLL, { args: {}, result: 'done' }];
    for (let count = 1; count <= steps.length; count += 1)
      await (await post(governed, PLAIN.gemini, historyOf('gemini', steps.slice(0, count)))).text();
    expect(governed.sent.flatMap(({ body }, at) => (body.includes('[Flyball]') ? at : []))).toEqual([4]);
  });

  it('gets an explanation, also shown to users, that does not quote its prompt', async () => {
    const governed = await startWatched(watching('Quarantine'));
    const answers = await loop(governed, 17);
    const slowed = 'coder made no progress in 8 calls. Each further call waits a minute.';
    expect(governed.runaways).toEqual([
      slowed,
      expect.stringMatching(
        /^coder made no progress in 16 calls, which cost \$0.2\d. It was stopped: to resume it, run `flyball resume --runaway \w{8}`.$/,
      ),
    ]);
    expect(answers[16]?.body).toMatch(
      /Stopped by the policy no-loops until \S+ coder made no progress in 16 calls/,
    );
    expect(await explain(governed, answers[8]?.headers)).toMatch(
      new RegExp(`held, then allowed\n.*\nheld for \\d+ ms\n${slowed}`),
    );
  });

  it('is allowed to continue after a stop once the action is changed to Alert', async () => {
    const governed = await startWatched(watching('Quarantine'));
    await loop(governed, 17);
    governed.change(watching('Alert'));
    expect((await poll(governed, 17)).status).toBe(200);
  });

  it('is never stopped under Throttle, and is only counted, in the same way, under Alert', async () => {
    const [throttled, alerted] = [
      await startWatched(watching('Throttle')),
      await startWatched(watching('Alert')),
    ];
    await loop(throttled, 20);
    const answers = await loop(alerted, 20);
    expect([await counted(throttled), await counted(alerted)]).toEqual(Array(2).fill({ note: 4, hold: 12 }));
    expect([throttled.sent.length, alerted.sent.length]).toEqual([20, 20]);
    expect(alerted.sent.filter(({ body }) => body.includes('Flyball'))).toEqual([]);
    expect(await explain(alerted, answers[19]?.headers)).toContain('allowed immediately');
    expect(alerted.runaways).toEqual([
      'coder made no progress in 8 calls. With Throttle each further call would wait a minute.',
    ]);
  });

  it.each([
    ['Shadow mode acts as Alert', watching('Quarantine', '  mode: Shadow\n'), 'Alert'],
    [
      'the strongest action wins',
      `${watching('Alert').replace('no-loops', 'a')}---\n${watching('Throttle')}`,
      'Throttle',
    ],
    ['None disables detection', watching('None', '  stops: []\n'), undefined],
    [
      'a policy for other agents has no effect',
      watching('Throttle', '  selector: {matchLabels: {app: other}}\n'),
      undefined,
    ],
  ])('triggers the action that its policies specify: %s', async (_name, policies, action) => {
    const governed = await startWatched(policies);
    await loop(governed, 5);
    expect(/^flyball_runaway_calls_total.*action="(\w+)"/m.exec(await governed.metrics())?.[1]).toBe(action);
  });

  it('exceeds its session cap by at most one call, even if each call makes progress', async () => {
    const cap =
      '  limits: [{name: session, per: [session], unit: USD, budget: {limit: "0.30", period: Total}}]\n';
    const governed = await startWatched(watching('Quarantine', cap));
    const steps = Array.from({ length: 24 }, (_, page) => ({ args: { page }, result: 'x'.repeat(page) }));
    for (const at of steps.keys())
      await (await post(governed, PLAIN.chat, historyOf('chat', steps.slice(0, at)))).text();
    expect([20, 21]).toContain(governed.sent.length);
    expect(await counted(governed)).toEqual({});
  });
});

describe('a call that is held as a runaway', () => {
  async function startHeld() {
    const governed = await startWatched(watching('Throttle'));
    await loop(governed, 8);
    const leaving = new AbortController();
    const response = post(governed, PLAIN.chat, historyOf('chat', Array(9).fill(POLL)), {
      signal: leaving.signal,
    });
    await idle();
    expect(governed.runaways.length).toBeGreaterThan(0);
    return { governed, leaving, response };
  }

  it('is counted as a held call', async () => {
    const { governed } = await startHeld();
    expect(await governed.metrics()).toContain('flyball_held_calls 1\n');
  });

  it('is denied by a stop', async () => {
    const { governed, response } = await startHeld();
    governed.change(watching('Throttle', '  stops: [{allCalls: true}]\n'));
    expect((await response).status).toBe(403);
    // The call must be decided before its one-minute hold expires.
    expect(await explain(governed, (await response).headers)).not.toMatch(/held for (59\d{3}|6\d{4}) ms/);
  });

  it.each([watching('None', '  stops: []\n'), watching('Alert')])(
    'is forwarded without a new note once no policy holds it (%#)',
    async (policies) => {
      const { governed, response } = await startHeld();
      governed.change(policies);
      await idle();
      expect(governed.sent).toHaveLength(9);
      expect((await response).headers.get('flyball-runaway')).toBe(null);
      expect(governed.sent[8]?.body).not.toContain('The last 8 calls');
    },
  );

  it('is not held again when its client times out and retries', async () => {
    const governed = await startWatched(watching('Throttle'));
    await loop(governed, 9);
    // Use a shorter hold than the first call's, because that call's timer may have fired early.
    const again = await poll(governed, 9, { headers: { 'x-stainless-timeout': '0.012' } });
    expect(await explain(governed, again.headers)).toContain('allowed immediately');
  });

  it('is denied when the sidecar shuts down', async () => {
    const { governed, response } = await startHeld();
    await governed.sidecar.close();
    expect((await response).status).toBe(503);
  });

  it('is recorded as aborted when its caller disconnects', async () => {
    const { governed, leaving, response } = await startHeld();
    leaving.abort();
    await expect(response).rejects.toThrow();
    await idle();
    expect(await governed.metrics()).toMatch(/flyball_decisions_total.*outcome="aborted".* 1$/m);
    expect(governed.sent).toHaveLength(8);
  });
});

describe('a provider that has rejected ten retries', () => {
  async function hammer(action: string, retryAfter = '59') {
    const governed = await startWatched(watching(action), 429, { 'retry-after': retryAfter });
    for (let at = 0; at < 11; at += 1) await poll(governed, 1);
    return { governed, last: await poll(governed, 1) };
  }

  it('receives no more calls until its Retry-After has elapsed', async () => {
    const { governed, last } = await hammer('Throttle');
    expect([governed.sent.length, last.status]).toEqual([10, 429]);
    expect(JSON.parse(last.body).error).toMatchObject({
      message: expect.stringMatching(
        /^The model provider rejected 10 calls within 60 s. Calls to it are paused, and Flyball asks again at \S+ The call was not/,
      ),
      flyball: { class: 'THROTTLED', reason: 'PROVIDER_REFUSES', policy: { name: 'no-loops' } },
    });
    expect(governed.runaways).toEqual([expect.stringMatching(/^coder: The model provider rejected/)]);
  });

  it('may send Retry-After as a date', async () => {
    const { last } = await hammer('Throttle', new Date(clock.wallMs() + 500_000).toUTCString());
    expect(Number(last.headers.get('retry-after'))).toBeGreaterThan(60);
  });

  it('still receives calls under Alert, which only counts them', async () => {
    const { governed } = await hammer('Alert');
    expect([governed.sent.length, await counted(governed)]).toEqual([12, { deny: 2 }]);
  });
});

describe('subagents', () => {
  const CLIENTS: Record<string, (agent?: string, parent?: string) => Record<string, string>> = {
    'Claude Code': (agent, parent) => ({
      'X-Claude-Code-Session-Id': 'main',
      ...(agent && { 'x-claude-code-agent-id': agent }),
      ...(parent && { 'x-claude-code-parent-agent-id': parent }),
    }),
    Codex: (agent, parent = 'main') => ({
      'session-id': 'main',
      'thread-id': agent ?? 'main',
      ...(agent && { 'x-codex-parent-thread-id': parent }),
    }),
  };

  it.each(Object.entries(CLIENTS))(
    'are stopped after spawning 8 agents, while unrelated agents continue: %s',
    async (_name, toHeaders) => {
      const governed = await startWatched(watching('Quarantine'));
      const statuses = async (agents: readonly (readonly string[])[]): Promise<number[]> => {
        const all = [];
        for (const names of agents)
          all.push((await poll(governed, 0, { headers: toHeaders(...names) })).status);
        return all;
      };
      const nested = [...'12345678'].map((name) => [name, 'worker']);
      expect(await statuses([[], ['worker'], ...nested])).toEqual([...Array(9).fill(200), 403]);
      expect(await statuses([[], ['worker'], ['1', 'worker'], ['new']])).toEqual([200, 200, 403, 403]);
      expect(governed.runaways).toEqual([
        expect.stringMatching(/^Subagents of coder started 8 agents in 10 minutes. They were stopped/),
      ]);
    },
  );

  it('are counted together in opencode, even though each has its own session', async () => {
    const governed = await startWatched(watching('Throttle'));
    for (let at = 1; at <= 41; at += 1) {
      const headers = {
        'x-session-id': `s${at}`,
        'x-opencode-session-id': `s${at}`,
        'x-opencode-parent-session-id': 'main',
      };
      await poll(governed, 0, { headers });
    }
    expect([governed.sent.length, await counted(governed)]).toEqual([41, { hold: 2 }]);
  });
});
