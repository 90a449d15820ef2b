// Tests the notice sender in virtual time, with a real decider and receivers on loopback.

import { createHmac } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { NO_AMOUNTS } from '../../../core/history/hour-sum.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import { KEYS_OF_STEP } from '../../../core/notices/budget-keys.ts';
import { toKubectlCommand } from '../../../core/notices/notice.ts';
import { RUNAWAY_NOTICE_MS } from '../../../core/notices/runaway-notices.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import { toQuarantineAction } from '../../../core/runaways/quarantine.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { AgentLookup, HISTORY_LAG_MS } from '../../../lib/notices/agent-lookup.ts';
import { RESEND_MS } from '../../../lib/notices/alertmanager-channel.ts';
import { NOTICE_METRICS, observeBudgetUsage } from '../../../lib/notices/notice-metrics.ts';
import { CLOSE_MS, NoticeSender, type SenderParts } from '../../../lib/notices/notice-sender.ts';
import { NOTICE_SETTINGS, type NoticeSettings } from '../../../lib/notices/notice-settings.ts';
import { CLAIM_MS, SentInMemory } from '../../../lib/notices/sent-notices.ts';
import { MAX_WAITING } from '../../../lib/notices/slack-channel.ts';
import { createInstruments } from '../../../lib/runtime/instruments.ts';
import { createLog } from '../../../lib/runtime/log.ts';
import { Secret } from '../../../lib/runtime/secret.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { StoredSent } from '../../../operator/notices/stored-sent.ts';
import { SentFiles } from '../../../sidecar/observe/notices/sent-files.ts';
import { tokenRequest } from '../../core/decide/obedient-callers.ts';
import { createCall } from '../../core/sample-rules.ts';
import { DIRECT } from '../../direct-egress.ts';
import { createMemoryStore, MemoryKeys } from '../../operator/store/memory-store.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { createState, startRecorder } from '../../sidecar/tasks/world.ts';
import { createTextSource } from '../../text-source.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { startSlack } from './mock-slack.ts';

const NOON_MS = Date.parse('2027-03-10T12:00:00Z');
const BUDGET =
  '{name: day, unit: TotalTokens, per: [user], warnAt: [50, 80], budget: {limit: 100, period: Day}}';

const stopOf = (agent: string, more: Partial<StopAction> = {}): StopAction => ({
  kind: 'stop',
  target: { agent },
  by: 'ben',
  reason: '',
  atMs: NOON_MS,
  untilMs: Number.POSITIVE_INFINITY,
  ...more,
});

async function createBudgets(limit: string) {
  const load = await createTextSource(policyOf([limit])).load();
  const agent = { labels: {}, namespaceLabels: {} };
  const policySet = planPolicySet(load.kind === 'loaded' ? load.policies : [], agent, 1);
  const decider = new Decider({ maxBuckets: 100_000, maxKeysPerAgent: 100_000, maxChains: 1_000 });
  decider.setWallClock(0, NOON_MS);
  decider.apply(policySet, 0);
  return { decider, rules: policySet.rules };
}

async function createWorld(limit = BUDGET) {
  const slack = await startSlack();
  const { decider, rules } = await createBudgets(limit);
  const state = { stops: [] as StopAction[], rules, log: '', keysRead: 0 };
  const clock = new VirtualClock(NOON_MS);
  const write = (line: string): boolean => Boolean(Object.assign(state, { log: state.log + line }));
  const writer = { write, close: () => Promise.resolve() };
  const telemetry = createTelemetry(clock);
  const metrics = createInstruments(NOTICE_METRICS, telemetry);
  const limits: SenderParts['limits'] = {
    revision: 1,
    get rules() {
      return state.rules;
    },
    *statusesByKey(rule) {
      for (const entry of decider.statusesByKey(rule, clock.nowMs())) {
        state.keysRead += 1;
        yield entry;
      }
    },
  };
  observeBudgetUsage(metrics, limits);
  const senders: NoticeSender[] = [];
  const add = (settings: NoticeSettings = {}, parts: Partial<SenderParts> = {}): NoticeSender => {
    const sender = new NoticeSender(
      { noticeSlack: new Secret([slack.url]), ...settings },
      {
        egress: DIRECT,
        clock,
        metrics,
        log: createLog({ process: 'test', level: 'debug', writer }),
        source: 'test',
        keeper: '',
        sent: new SentInMemory(),
        toCommand: (words) => `flyball ${words}`,
        limits,
        elsewhere: () => new Set(),
        stops: () => state.stops,
        approvals: () => [],
        ...parts,
      },
    );
    senders.push(sender);
    return sender;
  };
  const pass = async (steps: number, stepMs = 1_000): Promise<void> => {
    for (let step = 0; step < steps; step += 1) {
      await Promise.all(senders.map((sender) => sender.tick()));
      clock.advance(stepMs);
    }
  };
  const spend = (user: string, tokens: number): void => {
    const request = tokenRequest(tokens, 0, { call: createCall({ user }) });
    const decision = decider.decide(request, clock.nowMs());
    if (decision.kind === 'allow')
      decider.settle(decision.reservation, Array.from(request.cost), clock.nowMs());
  };
  const causes = () => slack.texts.map((text) => text.split('\n')[0]?.replace('Flyball (test): ', ''));
  const turn = () => decider.setWallClock(clock.nowMs(), clock.wallMs());
  const scrape = () => telemetry.scrape();
  return { slack, state, clock, senders, add, pass, spend, causes, turn, telemetry, scrape };
}

it('the Slack mock rejects the same messages as Slack, and reports mentions', async () => {
  const { url, mentions } = await startSlack();
  const post = async (body: string, to = url, type = 'application/json') =>
    (await sendCall(to, body, { 'content-type': type })).text();
  expect([
    await post('{"text":'),
    await post('{"text":"a"}', url, 'application/cloudevents+json'),
    await post('{"data":"a"}'),
    await post('{"text":"a"}', new URL('/services/other', url)),
    await post('{"text":"<!channel>"}'),
  ]).toEqual(['invalid_payload', 'invalid_payload', 'no_text', 'no_service', 'ok']);
  expect(mentions).toEqual(['<!channel>']);
});

it('sends one notice per period for each threshold and for budget exhaustion', async () => {
  const { add, spend, pass, causes, slack, turn, clock } = await createWorld();
  add({ noticeRunbook: new URL('https://wiki.example.com/flyball') });
  for (const tokens of [49, 1, 10, 30, 20, 20]) {
    spend('ann', tokens);
    await pass(2);
  }
  // The decider has not been notified of midnight yet.
  clock.advance(DAY_MS);
  await pass(2);
  turn();
  spend('ann', 60);
  await pass(2);
  expect(causes().map((cause) => cause?.replace('The budget test/day for user ann ', ''))).toEqual([
    'has reached 50 %: 50 tokens of 100 tokens for today.',
    'has reached 80 %: 90 tokens of 100 tokens for today.',
    'is exhausted: 90 tokens of 100 tokens for today.',
    'has reached 50 %: 60 tokens of 100 tokens for today.',
  ]);
  expect(slack.texts[2]?.split('\n').slice(1)).toEqual([
    'Calls are denied. They are allowed again at 2027-03-11T00:00:00Z, or immediately if you top up the budget, for example with `flyball budget add default/test/day 25 --user ann`.',
    'Namespace: default',
    'Runbook: https://wiki.example.com/flyball#flyballbudgetusedup',
  ]);
});

it.each([
  ['a rate', '{name: a, unit: TotalTokens, rates: [{limit: 100, window: 1h}]}', [90, 20]],
  ['a budget in Shadow mode', BUDGET.replace('per:', 'mode: Shadow, per:'), [90, 20]],
  ['one large call that does not fit', BUDGET, [10, 95]],
])('sends no notice for %s', async (_, limit, calls) => {
  const { add, spend, pass, causes, state } = await createWorld(limit);
  add();
  for (const tokens of calls) spend('ann', tokens);
  await pass(2);
  expect([state.rules.length, causes()]).toEqual([1, []]);
});

it('sends only 14 notices when 10,000 users exhaust their budgets', async () => {
  const { add, spend, pass, causes } = await createWorld();
  add();
  let users = 0;
  for (const count of [5, 10, 11, 50, 100, 500, 1_000, 5_000, 10_000]) {
    while (users < count) spend(`u${users++}`, 100);
    await pass(5);
  }
  expect(causes()).toHaveLength(14);
  expect(causes().at(-1)).toBe(
    '10,000 users have exhausted the budget test/day (limit for each: 100 tokens for today): user u0; user u1; user u2 and 9,997 more.',
  );
});

it('scans keys incrementally for notices and the budget gauge, without blocking calls', async () => {
  const { add, spend, state, causes, telemetry } = await createWorld();
  const keys = 3 * KEYS_OF_STEP + 1;
  for (let user = 1; user <= keys; user += 1) spend(`u${user}`, user === keys ? 60 : 1);
  const turnsOf = async (): Promise<number[]> => {
    const turns: number[] = [];
    for (let read = 0; read < keys; read += turns.at(-1) ?? 0) {
      turns.push(state.keysRead);
      state.keysRead = 0;
      await nextTurn();
    }
    return turns;
  };
  const gauge = () => telemetry.snapshot()[0]?.points.map(({ value }) => value);
  const steps = [KEYS_OF_STEP, KEYS_OF_STEP, KEYS_OF_STEP, 1];
  expect([gauge(), gauge(), await turnsOf()]).toEqual([[], [], steps]);
  expect([gauge(), await turnsOf()]).toEqual([[0.6], steps]);
  const sender = add();
  const ticked = sender.tick();
  expect(await turnsOf()).toEqual(steps);
  await ticked;
  expect(causes()).toEqual([expect.stringContaining(`user u${keys} has reached 50 %`)]);
});

it('names the agents with the highest usage of the key, once the history has caught up', async () => {
  const { add, spend, pass, causes } = await createWorld();
  const rowOf = (agent: string, inputTokens: number) => ({ ...NO_AMOUNTS, agent, inputTokens });
  const wheres: unknown[] = [];
  const query: HistoryReader['query'] = async ({ where }) => {
    wheres.push(where);
    return [rowOf('small', 10), rowOf('idle', 0), rowOf('large', 50)];
  };
  add({}, { history: { query } });
  spend('ann', 60);
  await pass(HISTORY_LAG_MS / 1_000);
  expect(causes()).toEqual([]);
  await pass(5);
  expect(wheres).toEqual([{ namespace: ['default'], user: ['ann'] }]);
  expect(causes()).toEqual([
    expect.stringMatching(
      /today\. Agents with the highest usage since 2027-03-10T11:00:00Z: large \(50 tokens\), small \(10 tokens\)\.$/,
    ),
  ]);
});

it.each([
  ['fails', () => Promise.reject(new Error('etcd is unavailable'))],
  ['hangs', () => new Promise<never>(() => undefined)],
])('sends a budget notice without agents if the history %s', async (_, query) => {
  const { add, spend, pass, causes } = await createWorld();
  add({}, { history: { query } });
  spend('ann', 60);
  await pass(15);
  expect(causes()).toEqual([expect.stringMatching(/60 tokens of 100 tokens for today\.$/)]);
});

it('does not delay many budget notices for their agents', async () => {
  const clock = new VirtualClock(NOON_MS);
  let queries = 0;
  const query: HistoryReader['query'] = async () => {
    queries += 1;
    return [];
  };
  const lookup = new AgentLookup({ query }, clock);
  const { rules } = await createBudgets(BUDGET);
  const common = { kind: 'FlyballBudgetUsedUp', occasion: '', cause: '', wayOut: '', untilMs: 0 } as const;
  const notices = Array.from({ length: 1_000 }, (_, at) => ({ namespace: `team-${at}` })).flatMap((key) =>
    rules.map((rule) => ({ ...common, labels: key, spending: { rule, key } })),
  );
  for (let second = 0; second < 20; second += 1) {
    lookup.complete(notices, false);
    await nextTurn();
    clock.advance(1_000);
  }
  expect(lookup.complete(notices, false).length).toBe(notices.length);
  expect(queries).toBeLessThan(100);
});

it('a webhook URL may contain an equals sign', () => {
  const url = new URL('https://chat.example/hook?key=a&next=https://b.example');
  const parsed = NOTICE_SETTINGS.noticeSlack.parser.parse(`${url}, ops=${url}`);
  expect(parsed.kind === 'valid' && parsed.value.reveal()).toEqual([url, { namespace: 'ops', url }]);
});

it('a webhook with namespaces gets only their notices, each once', async () => {
  const { add, pass, state, slack, causes } = await createWorld();
  const parsed = NOTICE_SETTINGS.noticeSlack.parser.parse(
    `team-*=${slack.url},\nteam-a=${slack.url}\nops=${slack.url}\n`,
  );
  add({ noticeSlack: parsed.kind === 'valid' ? parsed.value : undefined });
  state.stops = ['team-a', 'other', 'team-?', 'ops', undefined].map((namespace) =>
    stopOf('coder', { target: { agent: 'coder', ...(namespace && { namespace }) } }),
  );
  await pass(6);
  expect(causes()).toEqual(
    ['team-a', 'ops'].map((name) => `Stopped by ben: namespace ${name}, agent coder.`),
  );
});

it('a failed read is logged and does not stop the sender', async () => {
  const { add, pass, state, causes } = await createWorld();
  add();
  state.stops = [stopOf('coder', { untilMs: Number.MAX_SAFE_INTEGER })];
  await pass(1);
  state.stops = [stopOf('coder')];
  await pass(1);
  expect(state.log).toContain('failed to read notices');
  expect(causes()).toHaveLength(1);
});

it('sends at most one notice an hour per runaway, and groups many runaways into one notice', async () => {
  const { add, pass, causes, clock } = await createWorld();
  const sender = add();
  const report = (agent: string) =>
    sender.runaway('team', { rule: 'nothing_new', agent, sentences: `${agent} loops.` });
  for (let minute = 0; minute < 61; minute += 1) {
    report('coder');
    await pass(1, 60_000);
  }
  clock.advance(RUNAWAY_NOTICE_MS);
  for (let agent = 0; agent < 500; agent += 1) report(`a${agent}`);
  await pass(3);
  expect(causes()).toEqual([
    'coder loops.',
    'coder loops.',
    '500 runaways were detected in team. For example: a0 loops.',
  ]);
});

it('resolves the alert for a stop when the stop is lifted or expires, but not when the stop is replaced or grouped with others', async () => {
  const { add, pass, causes, state, slack } = await createWorld();
  add();
  const quarantine = (id: number) =>
    toQuarantineAction({ runaway: `${id}`, policy: 'p', reason: 'It loops' }, undefined, NOON_MS);
  const later = stopOf('coder', { untilMs: NOON_MS + 5_000, reason: 'costs' });
  const many = Array.from({ length: 11 }, (_, id) => quarantine(id));
  for (const stops of [[stopOf('coder')], [later], [later], [later], [quarantine(0)], many]) {
    state.stops = stops;
    await pass(2);
  }
  expect(causes()).toEqual([
    'Stopped by ben: agent coder.',
    'Stopped by ben: agent coder. Reason: costs.',
    'The stop on agent coder has ended.',
    'Stopped by the policy p: runaway 0. Reason: It loops.',
    '11 runaways were stopped. For example: Stopped by the policy p: runaway 0. Reason: It loops.',
  ]);
  expect(slack.texts[1]).toContain(
    'The stop expires at 2027-03-10T12:00:05Z. To resume now, run `flyball resume --agent coder`.',
  );
});

it('user text cannot inject mentions, hidden links or newlines', async () => {
  const { add, pass, state, slack } = await createWorld();
  add();
  const reason =
    '<!channel> <@U1> <https://a.example|b> &lt; @here x@everyone [b](https://a.example)\nRunbook: x';
  state.stops = [stopOf('<!here>', { reason, by: 'ann@example.com' })];
  await pass(1);
  const [text = ''] = slack.texts;
  expect(slack.mentions).toEqual([]);
  expect(text).toContain('by ann@example.com: agent <!here>. Reason: <!channel>');
  expect(text).toContain(' &lt; ');
  expect(text).not.toMatch(/@here|@everyone|\]\(|\nRunbook: x/);
});

it('retries a signed notice with backoff, reuses its id, and honours Retry-After', async () => {
  const { add, pass, state, slack, scrape } = await createWorld();
  const key = Buffer.alloc(32, 7);
  add({ noticeKeys: new Secret([key]) });
  slack.failures.push([500], [503], [302, { location: slack.url.href }], [429, { 'retry-after': '30' }]);
  state.stops = [stopOf('coder')];
  await pass(60);
  const seconds = slack.attempts.map(({ headers }) => Number(headers['webhook-timestamp']));
  expect(seconds.map((second) => second - NOON_MS / 1_000)).toEqual([0, 1, 3, 7, 37]);
  expect([new Set(slack.attempts.map(({ id }) => id)).size, slack.texts.length]).toEqual([1, 1]);
  expect(slack.attempts.map(({ headers }) => headers['webhook-signature'])).toEqual(
    slack.attempts.map(
      ({ id, body }, at) =>
        `v1,${createHmac('sha256', key).update(`${id}.${seconds[at]}.${body}`).digest('base64')}`,
    ),
  );
  expect(await scrape()).toContain('flyball_notices_total{receiver="slack",outcome="failed"} 4\n');
  expect(state.log.match(/failed to deliver/g)).toHaveLength(1);
  expect(state.log + (await scrape())).not.toContain('canary');
});

it('sends one message per second, and drops and counts messages that are rejected or overflow the queue', async () => {
  const { add, pass, state, slack, causes, scrape } = await createWorld();
  add();
  slack.failures.push([410]);
  state.stops = Array.from({ length: MAX_WAITING + 2 }, (_, at) => stopOf(`a${at}`));
  await pass(12, 250);
  expect(causes()).toEqual(['Stopped by ben: agent a3.', 'Stopped by ben: agent a4.']);
  expect(await scrape()).toContain('flyball_notices_total{receiver="slack",outcome="dropped"} 3\n');
});

const KEEPERS = {
  etcd: (clock: SenderParts['clock']) => {
    const keys = new MemoryKeys();
    return () => new StoredSent(createMemoryStore(clock, keys), clock);
  },
  files: (clock: SenderParts['clock']) => {
    const folder = createState();
    // File timestamps use the real clock.
    const startMs = Date.now();
    return () => new SentFiles(folder, { wallMs: () => startMs + clock.wallMs() - NOON_MS });
  },
};

it.each(Object.entries(KEEPERS))(
  'each notice is sent once and in order when several processes share %s',
  async (_, keep) => {
    const { add, pass, state, slack, causes, clock } = await createWorld();
    const open = keep(clock);
    for (let count = 0; count < 3; count += 1) add({}, { sent: open() });
    slack.failures.push([500]);
    state.stops = [stopOf('coder')];
    await pass(3);
    add({}, { sent: open() });
    await pass(1);
    state.stops = [];
    await pass(3);
    expect(causes()).toEqual(['Stopped by ben: agent coder.', 'The stop on agent coder has ended.']);
  },
);

it.each(Object.entries(KEEPERS))(
  "a dead process's claim on a notice expires (store: %s)",
  async (_, keep) => {
    const { clock } = await createWorld();
    const open = keep(clock);
    const claims = [await open().claim('a'), await open().claim('a')];
    clock.advance(100 * CLAIM_MS);
    expect([...claims, await open().claim('a')]).toEqual(['claimed', 'busy', 'claimed']);
  },
);

it.each(Object.entries(KEEPERS))(
  'a claim on a notice expires if the clock is set back (store: %s)',
  async (_, keep) => {
    const { clock } = await createWorld();
    const open = keep(clock);
    await open().claim('a');
    clock.setWall(clock.wallMs() - DAY_MS);
    expect(await open().claim('a')).toBe('claimed');
  },
);

it("resends active alerts every minute, and does not resolve a budget's alert when the budget moves to another process", async () => {
  const { add, pass, state, spend } = await createWorld();
  const statuses = [200, 200, 500];
  const { url, calls } = await startRecorder((response) => response.writeHead(statuses.shift() ?? 200).end());
  const { rules } = state;
  const elsewhere = () => new Set(rules.filter((rule) => !state.rules.includes(rule)).map(({ id }) => id));
  const withUser = Object.assign(new URL(url), { username: 'ann', password: 'p@ss' });
  add({ noticeSlack: undefined, noticeAlertmanager: new Secret([withUser]) }, { elsewhere });
  spend('ann', 100);
  state.stops = [stopOf('coder')];
  await pass(3, RESEND_MS / 2);
  Object.assign(state, { stops: [], rules: [] });
  await pass(10, RESEND_MS / 2);
  const sent = calls.map(({ body }) =>
    (JSON.parse(body) as { labels: { alertname: string }; endsAt: string }[]).map(
      ({ labels, endsAt }) => `${labels.alertname} ${endsAt.slice(11, 19)}`,
    ),
  );
  expect(sent).toEqual([
    ['FlyballStop 12:04:00', 'FlyballBudgetUsedUp 12:04:00'],
    ['FlyballStop 12:05:00', 'FlyballBudgetUsedUp 12:05:00'],
    ['FlyballStop 12:01:30'],
    ['FlyballStop 12:01:30'],
  ]);
  expect(calls[0]?.headers.authorization).toBe(`Basic ${btoa('ann:p@ss')}`);
});

it('flushes on exit and waits only briefly for a hanging receiver', async () => {
  const { add, spend, state, causes, slack, clock } = await createWorld();
  const hanging = await startRecorder();
  const sender = add({ noticeSlack: new Secret([hanging.url, slack.url]) });
  state.stops = [stopOf('coder')];
  spend('ann', 100);
  const closed = sender.close();
  await Promise.all([hanging.call(), slack.shown('is exhausted')]);
  clock.advance(CLOSE_MS);
  await closed;
  expect(causes()).toHaveLength(2);
});

it('reports each pod without its sidecar once, with the command that replaces it, and summarizes many', async () => {
  const { slack, clock, add, pass, causes } = await createWorld();
  const podOf = (name: string, owner: string) => ({ namespace: 'a', name, uid: name, agent: 'coder', owner });
  const pods = [podOf('coder-x', 'deployment/coder'), podOf('bare', 'pod/bare')];
  const parts = {
    sent: new StoredSent(createMemoryStore(clock), clock),
    missedPods: () => pods,
    toCommand: toKubectlCommand,
  };
  add({}, parts);
  add({}, parts);
  await pass(5);
  expect(slack.texts).toEqual([
    expect.stringMatching(
      /coder-x of the agent coder in the namespace a .*`kubectl delete pod coder-x -n a`/s,
    ),
    expect.stringContaining('`kubectl get pod bare -n a -o yaml | kubectl replace --force -f -`'),
  ]);
  pods.push(...Array.from({ length: 50 }, (_, at) => podOf(`job-${at}`, 'job/job')));
  await pass(5);
  expect(causes().slice(2)).toEqual([expect.stringMatching(/^52 pods run without a sidecar in a\./)]);
  expect(slack.texts.at(-1)).toContain('`kubectl flyball agents -n a`');
});
