// Both clients, packed and installed outside the checkout, against a real sidecar.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { scriptOf } from '../../e2e/manual.ts';
import { findFreePort } from '../../examples/processes/free-port.ts';
import type { LogEntry } from '../../sidecar/observe/records/decision-log.ts';
import { flyball, type Running, startServe } from '../cli/flyball.ts';
import {
  readGauges,
  readMetric,
  readUsed,
  untilHeld,
  untilNothingOpen,
  untilOpen,
} from '../sidecar/front-ends/http/books.ts';
import { DEAD_UPSTREAM, type Governed, type GovernedOptions, policyOf } from '../sidecar/governed.ts';
import { startSidecarProcess } from '../sidecar/sidecar-process.ts';
import { payments, startAsking } from '../sidecar/steps/approvals/world.ts';
import { start } from '../sidecar/steps/model-tools/forms.ts';
import { until } from '../sidecar/until.ts';
import { ABORTS } from '../storm.ts';
import { CLIENTS, type DriverCall, Project, ROOT, resultsOf } from './drivers.ts';

const DONE = { result: 'done', runs: 1 };
const SLOT = '{name: slot, match: {tools: [work]}, unit: Concurrency, max: 1}';
const total = (name: string, unit: string, limit: number | string, more = ''): string =>
  `{name: ${name}, unit: ${unit}, budget: {limit: ${limit}, period: Total}${more}}`;

const project = new Project();
beforeAll(() => project.install());
afterAll(() => project.folder.remove());

/** Starts a sidecar with these limits and records its decisions. */
async function govern(limits: readonly string[], rest = '', options: Partial<GovernedOptions> = {}) {
  const decisionLog = project.folder.pathOf(`${crypto.randomUUID()}.jsonl`);
  const governed = await start({ policies: policyOf(limits, rest), settings: { decisionLog }, ...options });
  const decisions = async (): Promise<LogEntry['decision'][]> => {
    await governed.sidecar.close();
    const lines = readFileSync(decisionLog, 'utf8').trim().split('\n');
    return lines.map((line) => JSON.parse(line)).filter((line) => line.event === 'decision');
  };
  return { ...governed, decisions };
}

describe.each(CLIENTS)('%s', (client) => {
  const begin = ({ url }: Pick<Governed, 'url'>, calls: readonly DriverCall[]): Running => {
    const running = project.start(client, calls, { FLYBALL_URL: `${url}/run/r1/@coder` });
    onTestFinished(() => running.stop('SIGKILL'));
    return running;
  };
  const run = (sidecar: Pick<Governed, 'url'>, calls: readonly DriverCall[]) =>
    resultsOf(begin(sidecar, calls));

  it('without a cost is denied once a budget in dollars is spent, but runs with a cost of 0', async () => {
    const governed = await govern([total('spend', 'USD', '"1.00"')]);
    const paid = { tool: 'work', usage: { costUsd: 0.25 } };
    expect(await run(governed, [paid, paid, paid, { tool: 'work', costUsd: 0 }])).toMatchObject([
      DONE,
      DONE,
      { denied: { reason: 'BUDGET_EXHAUSTED' }, runs: 0 },
      DONE,
    ]);
  });

  it('throws after one attempt for each non-retryable denial class, with a message for the model', async () => {
    const governed = await govern(
      [
        '{name: hourly, match: {tools: [hourly]}, unit: ToolCalls, rates: [{limit: 1, window: 1h}]}',
        '{name: minute, match: {tools: [minute]}, unit: ToolCalls, rates: [{limit: 1, window: 55s}]}',
        total('once', 'ToolCalls', 1, ', match: {tools: [once]}'),
        '{name: sum, match: {tools: [pay]}, unit: ArgumentSum, argument: amount, rates: [{limit: 10, window: 1h}]}',
      ],
      '  restrictedTools: [drop]\n',
    );
    const results = await run(governed, [
      ...['hourly', 'hourly', 'once', 'once', 'minute'].map((tool) => ({ tool })),
      { tool: 'minute', timeoutMs: 1_000 },
      { tool: 'pay', args: { amount: 11 } },
      { tool: 'drop' },
      { tool: 'any', upstream: 'no name' },
      { tool: 'any', userToken: 'wrong' },
    ]);
    const denials = results.filter(({ denied }) => denied);
    expect(denials.map(({ denied, runs }) => [denied?.class, runs])).toEqual(
      ['DEFERRED', 'EXHAUSTED', 'THROTTLED', 'TOO_LARGE', 'FORBIDDEN', 'INVALID', 'UNAUTHENTICATED'].map(
        (name) => [name, 0],
      ),
    );
    expect(denials[0]?.denied).toMatchObject({
      message: expect.stringMatching(/^\[RATE_LIMITED wait_ms=\d+ .*\]\n.* The tool was NOT run\./),
      reason: 'TOOL_RATE_EXCEEDED',
      retryable: true,
      retryAfterMs: expect.toSatisfy((waitMs) => waitMs > 3_000_000),
    });
    const denied = (await governed.decisions()).filter(({ outcome }) => outcome === 'deny');
    expect(denied.map(({ id }) => id)).toEqual(denials.map((each) => each.denied?.decisionId));
  });

  it('retries a throttled call only after the requested delay', async () => {
    const governed = await govern([
      '{name: rate, unit: ToolCalls, rates: [{limit: 1, window: 1s}], onLimit: {action: Deny}}',
    ]);
    expect(await run(governed, [{ tool: 'work' }, { tool: 'work' }])).toEqual([DONE, DONE]);
    // An early retry would be denied again. On a stalled machine, the second call is not denied at all.
    expect((await governed.decisions()).map(({ outcome }) => outcome).join()).toMatch(/^\w+,(deny,)?\w+$/);
  });

  it('sends the agent, run, user, session, upstream and arguments', async () => {
    const rule = `  restrictedCalls: [{tools: [write], when: 'call.args.path == "/étc"'}]\n`;
    const governed = await govern([SLOT], rule);
    const named = { user: 'jürgen &', session: 's 1', upstream: 'disk' };
    const text = 'x'.repeat(40_000);
    const results = await run(governed, [
      { tool: 'git/log' },
      { tool: 'write', args: { path: '/tmp', text }, ...named },
      { tool: 'write', args: { path: '/étc', text } },
    ]);
    expect(results).toMatchObject([DONE, DONE, { denied: { reason: 'TOOL_RESTRICTED' } }]);
    expect(await governed.decisions()).toMatchObject([
      { agent: 'coder', kind: 'Tool', tool: 'git/log', session: 'r1' },
      { tool: 'write', ...named },
      {},
    ]);
  });

  it('waits for approval and shows the arguments to the approver', async () => {
    const asking = await startAsking({ policies: payments() });
    const results = run(asking, [{ tool: 'make_payment', args: { amount: 500 }, timeoutMs: 600_000 }]);
    expect((await asking.person.answerNext(true)).shown).toBe('{"amount":500}');
    expect(await results).toEqual([DONE]);
  });

  it('charges a call once, by its reported usage or else its price, whether the function returns, throws or is cancelled', async () => {
    const governed = await govern([
      total('calls', 'ToolCalls', 100),
      total('time', 'ComputeSeconds', 1_000),
      total('tokens', 'TotalTokens', 1_000),
      total('spend', 'USD', '"1.50"'),
    ]);
    const priced = { tool: 'work', costUsd: 0.3 };
    const call = { ...priced, usage: { costUsd: 0.2, computeMs: 5_000, inputTokens: 3, outputTokens: 2 } };
    const results = await run(governed, [
      call,
      { ...call, does: 'throw' },
      { ...call, does: 'cancel' },
      { ...priced, usage: { computeMs: 0 } },
      priced,
    ]);
    expect(results).toMatchObject([
      DONE,
      { error: 'own', runs: 1 },
      { error: 'cancelled', runs: 1 },
      DONE,
      { denied: { reason: 'BUDGET_EXHAUSTED' }, runs: 0 },
    ]);
    await untilOpen(governed, 0);
    expect(await readUsed(governed)).toEqual({ calls: 4, time: 30, tokens: 30, spend: 1_500_000 });
    expect(await readMetric(governed, 'flyball_calls_total', { outcome: 'aborted' })).toBe(1);
  });

  it('keeps the concurrency slot of a blocked function until its process exits, and does not charge a cancelled caller', async () => {
    const governed = await govern([
      SLOT,
      total('calls', 'ToolCalls', 100),
      total('time', 'ComputeSeconds', 1_000),
    ]);
    const blocking = begin(governed, [{ tool: 'work', does: 'block' }]);
    await blocking.printed('running');
    const leaving = begin(governed, [{ tool: 'work', does: 'leave', timeoutMs: 600_000 }]);
    await untilHeld(governed, 1);
    if (client === 'Python') leaving.process.kill('SIGINT');
    else leaving.process.stdin?.write('x');
    expect(await resultsOf(leaving)).toEqual([{ error: 'cancelled', runs: 0 }]);
    await untilOpen(governed, 1);
    expect(await readUsed(governed)).toMatchObject({ slot: 1 });
    blocking.process.kill('SIGKILL');
    await untilOpen(governed, 0);
    expect(await readUsed(governed)).toMatchObject({ slot: 0, calls: 1 });
  });

  it('returns the result if the sidecar exits mid-call, denies the next call, then reconnects', async () => {
    const first = await start({ settings: { grace: 0, port: await findFreePort() } });
    const running = begin(first, [
      { tool: 'work', does: 'block' },
      { tool: 'work', timeoutMs: 300 },
      { tool: 'work' },
    ]);
    await running.printed('running');
    await first.sidecar.close();
    running.process.stdin?.write('x');
    await running.printed('denied');
    await start({ settings: { port: first.sidecar.port } });
    expect(await resultsOf(running)).toMatchObject([
      DONE,
      { denied: { class: 'UNAVAILABLE', reason: 'SIDECAR_UNREACHABLE' }, runs: 0 },
      DONE,
    ]);
  });

  it('runs the function without a sidecar only if no sidecar is configured and FLYBALL_OPTIONAL is set', async () => {
    const { provider } = await start({});
    const reasons = await Promise.all(
      [{}, { FLYBALL_OPTIONAL: 'true' }, { FLYBALL_OPTIONAL: 'true', FLYBALL_URL: provider.url }].map(
        async (env) => {
          const [first] = await resultsOf(project.start(client, [{ tool: 'work', timeoutMs: 0 }], env));
          return first?.denied?.reason ?? first?.result;
        },
      ),
    );
    expect(reasons).toEqual(['SIDECAR_MISSING', 'done', 'SIDECAR_UNREACHABLE']);
  });
});

it.each(['TypeScript', 'async Python'] as const)(
  `%s: ${ABORTS} failed or cancelled calls run at most once each, and leave every gauge at zero`,
  async (client) => {
    const sidecar = await startSidecarProcess(policyOf([SLOT.replace('max: 1', 'max: 8')]), {});
    onTestFinished(() => sidecar.kill());
    // Keep the driver alive, because exiting would close any leaked connections.
    const calls = [
      { tool: 'work', count: ABORTS },
      { tool: 'last', does: 'block' },
    ] as const;
    const running = project.start(client, calls, { FLYBALL_URL: sidecar.url });
    onTestFinished(() => running.stop('SIGKILL'));
    await running.printed('running');
    await until(
      () => readGauges(sidecar),
      (gauges) => gauges.join() === '1,0,0',
    );
    running.process.stdin?.write('x');
    expect(await resultsOf(running)).toEqual([{ result: ABORTS, runs: 1 }, DONE]);
    await untilNothingOpen(sidecar);
  },
);

it('each client throws UNAVAILABLE with the retry delay if the delay exceeds its timeout', async () => {
  const control = { addresses: [DEAD_UPSTREAM.host], isEncrypted: false };
  const { url } = await start({ policies: undefined, settings: { control } });
  const denied = { class: 'UNAVAILABLE', reason: 'POLICIES_MISSING', retryAfterMs: expect.any(Number) };
  for (const client of CLIENTS) {
    const running = project.start(client, [{ tool: 'work', timeoutMs: 0 }], { FLYBALL_URL: url });
    expect(await resultsOf(running)).toMatchObject([{ denied, runs: 0 }]);
  }
});

it('TypeScript: an open reservation does not keep the process alive', async () => {
  const governed = await start({});
  const { finished } = project.start('TypeScript', [{ tool: 'work', does: 'hang' }], {
    FLYBALL_URL: governed.url,
  });
  expect((await finished).err).toContain('unsettled top-level await');
  expect(governed.sidecar.usage()).toMatchObject([{ admitted: 1 }]);
});

it('TypeScript: onDenied does not handle a denial from a nested limited function', async () => {
  project.folder.write(
    'nested.mjs',
    `import { limited } from '@flyball/client';
    const onDenied = (denial) => denial.class;
    console.log(await limited('delete_file', () => 'ran', { onDenied })());
    await limited('outer', limited('delete_file', () => 'ran'), { onDenied })().catch(({ name }) => console.log(name));`,
  );
  const { out } = await project.shell('node nested.mjs', { FLYBALL_URL: (await start({})).url });
  expect(out).toBe('FORBIDDEN\nDeniedError\n');
});

it('TypeScript: a wrapped function keeps its type signature', async () => {
  project.folder.write(
    'typed.ts',
    `import { limited } from '@flyball/client';
    const count = limited('count', (args: { text: string }) => args.text.length, ({ text }) => ({ user: text }));
    export const length: number = await count({ text: 'a' });
    await count({ text: 1 });
    const told = limited('drop', () => 1, { onDenied: (denial) => denial.message });
    export const result: number = await told();`,
  );
  const { out } = await project.shell(
    `'${ROOT}/node_modules/.bin/tsc' --strict --noEmit --module nodenext typed.ts || :`,
  );
  expect(out).toMatch(/^typed\.ts\(4,.* TS2322: .*\ntyped\.ts\(6,.* 'string \| number' .*\n( .*\n)*$/);
});

describe('Python', () => {
  it("a forked child can make its own calls and does not end its parent's call", async () => {
    const governed = await govern([SLOT]);
    const running = project.start('Python', [{ tool: 'work', does: 'fork' }], { FLYBALL_URL: governed.url });
    await running.printed('running');
    expect(await readUsed(governed)).toEqual({ slot: 1 });
    running.process.stdin?.write('x');
    expect(await resultsOf(running)).toEqual([DONE, DONE]);
  });

  it("a forked child does not keep its parent's concurrency slot after the parent dies", async () => {
    const governed = await govern([SLOT]);
    const running = project.start('Python', [{ tool: 'work', does: 'fork-and-stay' }], {
      FLYBALL_URL: governed.url,
    });
    const child = Number(/"pid": (\d+)/.exec(await running.printed('pid'))?.[1]);
    onTestFinished(() => void process.kill(child, 'SIGKILL'));
    running.process.kill('SIGKILL');
    await untilOpen(governed, 0);
  });

  it('passes its unit tests for signatures, arguments and malformed replies', async () => {
    const { url } = await start({});
    const { err } = await project.shell(`python '${import.meta.dirname}/test_client.py'`, {
      FLYBALL_URL: url,
    });
    expect(err).toMatch(/Ran [1-9]\d* tests/);
  });
});

describe('docs/guides/your-own-code.md#limit-a-function', () => {
  const page = readFileSync(join(ROOT, 'docs/guides/your-own-code.md'), 'utf8');
  beforeAll(() => {
    for (const [, text = '', name = ''] of page.matchAll(/^```\w+\n((?:#|\/\/) (\S+)\n[\s\S]*?)^```$/gm))
      project.folder.write(name, text);
  });

  it('the first example prints the documented output under `flyball run`', async () => {
    const { out } = await project.shell(scriptOf('docs/guides/your-own-code.md#wrap-a-function'), {
      FLYBALL_PORT: '0',
      FLYBALL_HEALTH_PORT: '0',
    });
    expect(out).toBe(/```text\n([^`]*)/.exec(page)?.[1]?.repeat(2));
  });

  it('the second example reports its usage, both under `run --join` and with the variable that `serve` prints', async () => {
    const serving = await startServe(['--policies', project.folder.pathOf('mail.yaml'), '--summary', 'json']);
    onTestFinished(() => serving.stop('SIGKILL'));
    const variable = /FLYBALL_URL=\S+/.exec(await serving.said('FLYBALL_URL'))?.[0];
    const joined = [
      'run',
      '--join',
      serving.url,
      '--agent',
      'joined',
      '--',
      'node',
      project.folder.pathOf('search.mjs'),
    ];
    const ends = [
      await flyball(joined, { env: project.env }),
      await project.shell(`${variable} python search.py`),
    ];
    expect(ends.map(({ out }) => out)).toEqual(['found owls\n', 'found owls\n']);
    for (const agent of ['joined', 'NAME'])
      expect(await (await fetch(`${serving.url}/@${agent}/v1/usage`)).json()).toMatchObject({
        usage: [{ subject: 'search', spendMicros: 250_000 }],
      });
  });

  it('pip can install and package the client from a git URL', async () => {
    const site = project.folder.pathOf('from-git');
    const script = scriptOf('docs/guides/your-own-code.md#install-without-a-checkout', {
      REPOSITORY: `file://${project.folder.pathOf('package')}`,
    });
    const commit =
      'git init -q && git add clients && git -c user.name=t -c user.email=t@example.com commit -qm t';
    await project.shell(`(cd package && ${commit})\n${script}test -f '${site}/flyball_client/py.typed'`, {
      PIP_TARGET: site,
    });
  });
});
