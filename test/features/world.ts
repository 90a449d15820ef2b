// Runs a scenario against a complete sidecar, using only its ports and files. Each step starts when the system is idle,
// so anything recorded after a step really happened after it.

import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { vi } from 'vitest';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { PROXY_VARIABLES } from '../../lib/agent-env/container-variables.ts';
import { ControlWorld, type WorldReplica } from '../operator/control-world.ts';
import { type Governed, startGoverned } from '../sidecar/governed.ts';
import { SILENT } from '../silent-log.ts';
import { send } from './agents.ts';
import { ask, type Ports, readBudgets, readMetrics, readOpenJobs, readSlots, recountedIn } from './books.ts';
import { hasHub, linkTo, startHub } from './hub.ts';
import {
  type Action,
  type Books,
  type Call,
  type Ending,
  type Fact,
  isModelCall,
  NAMESPACE_LABELS,
  POD_LABELS,
  type Policies,
  type Rules,
  type Run,
  type Scenario,
  type Seen,
  START_MS,
  type Stop,
  type Subject,
  startsJob,
  type Usage,
} from './model.ts';
import { Upstream } from './upstream.ts';
import { tokenHeaderOf, USER_KEY } from './user-tokens.ts';
import { drive, sleep } from './virtual-time.ts';

/** docs/guides/stops-and-runaways.md: a change takes effect within a second. */
const SPREAD_MS = 1_000;
/** Longer than a sidecar waits before it connects again. */
const RECONNECT_MS = 40_000;
/** Longer than a sidecar takes to report its usage, and a cluster to pass that on to its hub. */
const REPORT_MS = 4_000;
/** Longer than any caller of a scenario may take. */
const DRAIN_MS = 1_200_000;

export function toDocuments(policies: Policies): object[] {
  return Object.entries(policies).map(([name, spec]) => ({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: name === 'cluster' ? 'ClusterRateLimitPolicy' : 'RateLimitPolicy',
    metadata: { name },
    // A policy with this field is valid without any other.
    spec: { ...spec, stops: spec.mode === 'Shadow' ? [] : (spec.stops ?? []) },
  }));
}

const toText = (policies: Policies): string =>
  toDocuments(policies)
    .map((document) => JSON.stringify(document))
    .join('\n---\n');

/** Rejects if a policy is not valid. The fake timers must be on. */
export async function play(scenario: Scenario): Promise<Run> {
  const world = new World(scenario);
  try {
    await drive(world.start());
    await world.verifyTokens();
    for (const { afterMs = 0, ...action } of scenario.steps) {
      if (afterMs > 0) await drive(sleep(afterMs), afterMs);
      await drive(world.act(action));
    }
    return await world.finish();
  } finally {
    await drive(world.close());
  }
}

/** The connection from the sidecar to the control plane, which can be cut. */
class Link {
  isCut = false;
  target = 0;
  readonly #sockets = new Set<Socket>();
  readonly server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: this.target, host: '127.0.0.1', noDelay: true });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from);
      from.on('error', () => undefined).on('close', () => to.destroy());
      if (this.isCut) from.destroy();
      else from.pipe(to);
    }
  });

  cut(): void {
    this.isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }
}

type Listed = {
  id: string;
  state: string;
  agent: string;
  user: string;
  what: string;
  shown: string;
  budget?: object;
};

class World {
  readonly #scenario: Scenario;
  readonly #timeline: Seen[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), 'flyball-features-'));
  readonly #upstream = new Upstream((fact) => this.#record(fact));
  readonly #control = new ControlWorld();
  readonly #hubWorld = new ControlWorld();
  readonly #link = new Link();
  readonly #callers: Promise<void>[] = [];
  readonly #open = new Set<AbortController>();
  /** A decided approval request no longer shows its arguments. */
  readonly #subjects = new Map<string, Subject | undefined>();
  readonly #estimates: Record<string, Usage> = {};
  #governed!: Governed;
  #replica: WorldReplica | undefined;
  #hub: WorldReplica | undefined;
  #rules: Rules;
  #activation: NodeJS.Timeout | undefined;
  #reachableAtMs = 0;
  #closed: Promise<void> | undefined;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    this.#rules = { policies: scenario.policies, stops: [] };
  }

  async start(): Promise<void> {
    const { hasControl, policies, steps } = this.#scenario;
    const url = await this.#upstream.listen();
    const control = hasControl && { addresses: [await this.#startControl()], isEncrypted: false };
    tunnelThrough(url);
    const uses = (via: string) => steps.some((step) => step.do === 'call' && step.call.via === via);
    const upstreams = new Map([
      ['openai', new URL('/v1', url)],
      ['mistral', Object.assign(new URL('/v1', url), { api: 'mistral' })],
      ['anthropic', new URL('/', url)],
      ['bank', new URL('/', url)],
      ['office-mcp', new URL('/mcp', url)],
    ]);
    const userKeys = join(this.#folder, 'user-key.pem');
    writeFileSync(userKeys, USER_KEY);
    this.#governed = await startGoverned({
      policies: control ? undefined : toText(policies),
      log: {
        ...SILENT,
        error: (message) => this.#record({ is: 'logged', message }),
        warn: (message, fields) => {
          if (message.includes('not connected'))
            this.#record({ is: 'logged', message: `${message}: ${fields?.problem}` });
        },
      },
      settings: {
        labels: new Map(Object.entries(POD_LABELS)),
        namespaceLabels: new Map(Object.entries(NAMESPACE_LABELS)),
        userKeys: steps.some((step) => step.do === 'call' && step.call.claim) ? userKeys : undefined,
        upstreams,
        decisionLog: join(this.#folder, 'decisions.jsonl'),
        // An odd value, so that no response ends in the same millisecond as a shutdown. Whether its usage is read would
        // then be nondeterministic.
        grace: 2_017,
        forwardProxy: uses('tunnel'),
        grpcPort: uses('grpc') ? 0 : undefined,
        ...(control && { control }),
      },
      parts: {
        confirmation: { kind: 'none' },
        // The minimum memory budget for bodies: 16 MiB.
        memoryLimitBytes: 1,
        // The file is polled, which is slow.
        userFolder: !control && steps.some((step) => step.do === 'stop') ? this.#folder : undefined,
      },
    });
    while (control && !(await this.#ask('GET /readyz', this.#governed.sidecar.healthPort)).isOk)
      await sleep(250);
    while (
      this.#hub &&
      (await this.#ask('GET /v1/shares', this.#hub.healthPort)).body.includes('"awaited":["')
    )
      await sleep(250);
    this.#record({ is: 'change', rules: this.#rules, by: policies });
    this.#record({ is: 'active' });
  }

  /**
   * Virtual time does not wait for signature verification, so send each token to the sidecar while the clock is paused.
   */
  async verifyTokens(): Promise<void> {
    for (const step of this.#scenario.steps)
      if (step.do === 'call' && step.call.claim !== undefined)
        await this.#ask('GET /v1/limits', this.#governed.sidecar.port, tokenHeaderOf(step.call));
  }

  async #startControl(): Promise<string> {
    const { server } = this.#link;
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const advertise = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    // A replica reports only the address that it advertises, so its own port is chosen here.
    const port = await findFreePort();
    const listen = { host: '127.0.0.1', port };
    this.#link.target = port;
    const policies = toText(this.#scenario.policies);
    if (hasHub(this.#scenario)) this.#hub = await startHub(this.#hubWorld, policies);
    this.#replica = await this.#control.start(policies, {
      settings: { listen, advertise, ...(this.#hub && linkTo(this.#hub)) },
    });
    return this.#replica.address;
  }

  async act(action: Action): Promise<void> {
    if (this.#closed !== undefined) return;
    switch (action.do) {
      case 'call':
        return void this.#callers.push(this.#runCaller(action.call, this.#callers.length));
      case 'fetch':
        return this.#fetch(action);
      case 'edit':
        return this.#edit(action);
      case 'stop':
        return this.#stop('stop', action.stop);
      case 'resume':
        return this.#stop('resume', picked(this.#rules.stops, action.pick));
      case 'approve':
      case 'deny':
        return this.#answer(action.do, action.pick);
      case 'top-up':
        return this.#topUp(action.pick);
      case 'abort':
        return picked([...this.#open], action.pick)?.abort();
      case 'break-upstream':
        this.#record({ is: 'break' });
        return this.#upstream.breakAll();
      case 'shutdown':
        this.#record({ is: 'shutdown' });
        this.#closed = this.#governed.close();
        return;
      case 'lose-control':
      case 'regain-control':
        return this.#setLink(action.do === 'lose-control');
    }
  }

  async finish(): Promise<Run> {
    await drive(Promise.all(this.#callers), DRAIN_MS);
    const books = this.#closed === undefined ? await drive(this.#readBooks(), DRAIN_MS) : undefined;
    // Anything still open at the final shutdown has been open too long.
    if (this.#closed !== undefined) await drive(this.#closed);
    const timeline = [...this.#timeline];
    this.#closed ??= this.#governed.close();
    await drive(this.#closed);
    const lines = readFileSync(join(this.#folder, 'decisions.jsonl'), 'utf8').split('\n').filter(Boolean);
    const log = lines.map((line) => JSON.parse(line));
    const hasControl = this.#scenario.hasControl === true;
    return { timeline, log, hasControl, estimates: this.#estimates, ...(books && { books }) };
  }

  async close(): Promise<void> {
    for (const controller of this.#open) controller.abort();
    await (this.#closed ?? this.#governed?.close());
    await this.#control.close();
    await this.#hubWorld.close();
    this.#link.cut();
    this.#link.server.close();
    this.#upstream.close();
    vi.unstubAllEnvs();
    rmSync(this.#folder, { recursive: true });
  }

  #record<T extends Fact>(fact: T): T {
    const seen = { atMs: Date.now() - START_MS, ...fact };
    this.#timeline.push(seen);
    return seen;
  }

  async #runCaller(call: Call, caller: number): Promise<void> {
    const { port, grpcTarget = '' } = this.#governed.sidecar;
    const record = (fact: Fact) => this.#record(fact);
    for (let retries = 0, answers = 0; this.#closed === undefined;) {
      const turns = call.habit === 'loops' ? answers : 0;
      const own = turns === 0 ? call : { ...call, uses: [], thinkMs: 0, restMs: 0 };
      const id = this.#upstream.calls.push(own) - 1;
      const controller = new AbortController();
      const { signal } = controller;
      this.#open.add(controller);
      record({ is: 'sent', id, caller, call: own });
      // Stagger disconnects, because a call that is allowed just as its client disconnects may or may not be sent.
      const leaving = call.leavesAfterMs && setTimeout(() => controller.abort(), call.leavesAfterMs + id);
      const ending = await send({ id, caller, call: own, retries, turns, port, grpcTarget, signal, record });
      clearTimeout(leaving);
      this.#open.delete(controller);
      record({ is: 'ended', id, ...ending });
      const pauseMs = pauseAfter(call, ending, retries + answers);
      if (pauseMs === undefined) return;
      [retries, answers] = ending.denial ? [retries + 1, answers] : [0, answers + 1];
      await sleep(pauseMs);
    }
  }

  /** Only a job whose id has reached its client can be fetched. */
  async #fetch({ pick, as }: Extract<Action, { do: 'fetch' }>): Promise<void> {
    const { calls } = this.#upstream;
    const answered = this.#timeline.flatMap((seen) =>
      seen.is === 'ended' && seen.how === 'answered' ? seen.id : [],
    );
    const job = picked(
      answered.filter((id) => startsJob(calls[id] as Call) && !calls[id]?.fails),
      pick,
    );
    if (job === undefined) return;
    await this.#listJobs();
    const { via, agent, user, session, tag, claim } = calls[job] as Call;
    const caller = { agent, user, session, ...(tag && { tag }), ...(claim && { claim }), ...as };
    const call: Call = { via: via === 'background' ? 'poll' : 'results', job, uses: [], ...caller };
    this.#callers.push(this.#runCaller(call, this.#callers.length));
  }

  /** Records the estimates of the open jobs, and returns their ids. */
  async #listJobs(): Promise<string[]> {
    const open = await readOpenJobs(this.#ports);
    Object.assign(this.#estimates, open);
    return Object.keys(open);
  }

  #edit({ policy, set, unset = [] }: Extract<Action, { do: 'edit' }>): void {
    const fields = Object.entries({ ...this.#rules.policies[policy], ...set });
    const spec = Object.fromEntries(fields.filter(([name]) => !unset.includes(name)));
    const policies = { ...this.#rules.policies, [policy]: spec };
    this.#change({ ...this.#rules, policies }, { [policy]: spec });
    this.#hub?.edit(toText(policies));
    if (this.#replica !== undefined) this.#replica.edit(toText(policies));
    else {
      this.#record({ is: 'active' });
      this.#governed.change(toText(policies));
    }
  }

  async #stop(act: 'stop' | 'resume', stop: Stop | undefined): Promise<void> {
    if (stop === undefined) return;
    const targetOf = ({ agent, user, session, tool, key }: Stop) =>
      JSON.stringify({ agent, user, session, tool, key });
    const others = this.#rules.stops.filter((other) => targetOf(other) !== targetOf(stop));
    const [at, target] = [new Date().toISOString(), JSON.parse(targetOf(stop))];
    const line = JSON.stringify({
      act,
      at,
      by: 'eve',
      target,
      until: act === 'stop' ? stop.until : undefined,
    });
    this.#change({ ...this.#rules, stops: act === 'stop' ? [...others, stop] : others }, { [act]: stop });
    if (this.#replica !== undefined) await this.#ask(`POST /v1/stop?act=${encodeURIComponent(line)}`);
    else {
      appendFileSync(join(this.#folder, 'stops.jsonl'), `${line}\n`);
      // This route reads the file immediately.
      await this.#ask('GET /v1/stops');
      this.#record({ is: 'active' });
    }
  }

  #change(rules: Rules, by: object): void {
    this.#rules = rules;
    this.#record({ is: 'change', rules, by });
    if (this.#replica !== undefined) this.#awaitSpread();
  }

  #awaitSpread(): void {
    clearTimeout(this.#activation);
    const waitMs = Math.max(SPREAD_MS, this.#reachableAtMs - Date.now());
    if (!this.#link.isCut) this.#activation = setTimeout(() => this.#record({ is: 'active' }), waitMs);
  }

  #setLink(isCut: boolean): void {
    if (this.#replica === undefined || isCut === this.#link.isCut) return;
    this.#record({ is: isCut ? 'control-lost' : 'control-back' });
    if (isCut) this.#link.cut();
    this.#link.isCut = isCut;
    this.#reachableAtMs = Date.now() + RECONNECT_MS;
    this.#awaitSpread();
  }

  /** Approves a request that has no approval yet. A denial prefers the most recently approved request. */
  async #answer(is: 'approve' | 'deny', pick: number | undefined): Promise<void> {
    const listed: Listed[] = JSON.parse((await this.#ask('GET /v1/approvals')).body);
    for (const each of listed) if (!this.#subjects.has(each.id)) this.#subjects.set(each.id, subjectOf(each));
    const latest = this.#timeline.findLast((seen) => seen.is === 'approve' || seen.is === 'deny');
    const waiting = listed.filter(
      ({ state }) => state === 'open' || (is === 'approve' && state === 'denied'),
    );
    const id = is === 'deny' && latest?.is === 'approve' ? latest.request : picked(waiting, pick)?.id;
    if (id === undefined) return;
    const fact = this.#record({ is, request: id, subject: this.#subjects.get(id), outcome: String('none') });
    fact.outcome = JSON.parse((await this.#ask(`POST /v1/approvals/${is}?id=${id}&by=eve`)).body).outcome;
  }

  async #topUp(pick: number | undefined): Promise<void> {
    const names = Object.entries(this.#rules.policies).flatMap(([policy, { limits = [] }]) =>
      limits.filter(({ budget }) => budget && policy !== 'meter').map(({ name }) => `${policy}/${name}`),
    );
    const name = picked(names, pick) ?? '';
    const found = JSON.parse((await this.#ask(`GET /v1/budgets?limit=${name}`)).body);
    const bucket = picked(found.buckets ?? [], pick);
    if (bucket === undefined) return;
    const act = {
      kind: 'reset',
      id: `act-${this.#timeline.length}`,
      bucket,
      by: 'eve',
      reason: '',
      atMs: Date.now(),
    };
    this.#record({ is: 'top-up', limit: name.replace(/.*\//, '') });
    // A multi-cluster budget is changed at the hub, and any other budget in the cluster.
    const line = `POST /v1/budget?act=${encodeURIComponent(JSON.stringify(act))}`;
    if ((await this.#ask(line)).body.includes('at-hub')) await this.#ask(line, this.#hub?.healthPort);
  }

  /**
   * First waits for the control plane and for everything that outlives a request: tasks, drains and job reservations.
   */
  async #readBooks(): Promise<Books> {
    this.#setLink(false);
    await sleep(Math.max(SPREAD_MS, this.#reachableAtMs - Date.now()));
    const endMs = Date.now() + DRAIN_MS * 0.9;
    for (
      let waitMs = 5_000;
      (await this.#isBusy()) && Date.now() < endMs;
      waitMs = Math.min(2 * waitMs, 60_000)
    )
      await sleep(waitMs);
    const [metrics, openJobs] = [await readMetrics(this.#ports), await this.#listJobs()];
    // The budgets are stored in the control plane, so a shutdown can end the job reservations faster than waiting for
    // them.
    if (this.#replica !== undefined && openJobs.length > 0) {
      this.#closed = this.#governed.close();
      await this.#closed;
    }
    if (this.#replica !== undefined && recountedIn(this.#rules.policies).length > 0) await sleep(REPORT_MS);
    const books = await readBudgets(this.#ports, this.#rules.policies);
    const slots = this.#replica && { flyball_concurrency_in_use: await readSlots(this.#replica.healthPort) };
    return { ...books, metrics: { ...metrics, ...slots }, openJobs };
  }

  async #isBusy(): Promise<boolean> {
    const { flyball_open_tasks: tasks, flyball_open_reservations: calls } = await readMetrics(this.#ports);
    if (tasks || this.#upstream.isBusy) return true;
    return Boolean(calls) && this.#replica === undefined && (await this.#listJobs()).length > 0;
  }

  get #ports(): Ports {
    const { port, healthPort } = this.#governed.sidecar;
    return { admin: this.#replica?.healthPort ?? port, metrics: healthPort, hub: this.#hub?.healthPort };
  }

  #ask(line: string, port = this.#ports.admin, headers = {}) {
    return ask(line, port, headers);
  }
}

function picked<T>(all: readonly T[], pick = 0): T | undefined {
  return all.at(-1 - (pick % all.length));
}

function subjectOf({ agent, user, what, shown, budget }: Listed): Subject | undefined {
  if (budget !== undefined) return undefined;
  const [, tool = '', upstream] = /tool (\S+)(?: at (\S+))?/.exec(what) ?? [];
  return { agent, user, tool, upstream, amount: Number(/"amount": ?(\d+)/.exec(shown)?.[1]) };
}

/** How long a caller waits before its next request; undefined if it sends none. */
function pauseAfter(call: Call, { how, denial }: Ending, earlier: number): number | undefined {
  const mostAnswers = { loops: isModelCall(call) ? 9 : 0, repeats: 3, waits: 0, hammers: 0 };
  if (call.habit === undefined) return undefined;
  if (how === 'answered') return earlier < mostAnswers[call.habit] ? 10 : undefined;
  if (denial?.class !== 'THROTTLED' || earlier >= (call.habit === 'waits' ? 2 : 5)) return undefined;
  return call.habit === 'hammers' ? 100 : (denial.retryAfterMs ?? undefined);
}

/** Makes the mock the next hop of tunnels, so that no name is resolved. */
function tunnelThrough(url: string): void {
  for (const name of PROXY_VARIABLES) vi.stubEnv(name, /^no/i.test(name) ? '127.0.0.1' : url);
}
