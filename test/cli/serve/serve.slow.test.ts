// One sidecar for many agents: `flyball serve` and `flyball run --join`, as processes.

import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { toolCall } from '../../sidecar/mcp/sdks/messages.ts';
import { until } from '../../sidecar/until.ts';
import {
  type Finished,
  FLYBALL,
  flyball,
  nodeCommand,
  type Running,
  startFlyball,
  startServe,
} from '../flyball.ts';

const LIMITS = policyOf([
  '{name: own, per: [agent], unit: Requests, rates: [{limit: 3, window: 744h}], onLimit: {action: Deny}}',
  '{name: all, unit: Requests, rates: [{limit: 5, window: 744h}], onLimit: {action: Deny}}',
]);

const CALL = `fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
  method: 'POST', headers: {'content-type': 'application/json'},
  body: JSON.stringify({model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{role: 'user', content: 'hello'}]}) })`;

/** Makes `count` sequential chat calls and prints their statuses. */
function calls(count: number): readonly string[] {
  return nodeCommand(
    `for (let i = 0; i < ${count}; i++) { const r = await ${CALL}; await r.text(); console.log(r.status); }`,
  );
}

let folder: Folder;
let provider: Provider;
let env: NodeJS.ProcessEnv;
const running: Running[] = [];
beforeAll(async () => {
  provider = await createProvider({
    behaviour: ({ body }) => (body.includes('slow') ? { thinkMs: 700 } : {}),
  });
  env = { OPENAI_BASE_URL: provider.openaiBaseUrl, ANTHROPIC_BASE_URL: provider.anthropicBaseUrl };
  folder = createFolder({ 'policy.yaml': LIMITS });
});
afterEach(async () => {
  for (const each of running.splice(0)) {
    each.process.kill('SIGKILL');
    await each.finished;
  }
  provider.meter.reset();
});
afterAll(async () => {
  folder.remove();
  await provider.close();
});

async function serve(
  words: readonly string[] = [],
): Promise<
  Omit<Running, 'stop'> & { readonly url: string; stop(signal?: NodeJS.Signals): Promise<Finished> }
> {
  const started = await startServe(['--policies', folder.pathOf('policy.yaml'), ...words], env);
  running.push(started);
  const stop = (signal: NodeJS.Signals = 'SIGTERM'): Promise<Finished> => {
    started.process.kill(signal);
    return started.finished;
  };
  return { ...started, stop };
}

function joinedRun(
  url: string,
  agent: string,
  command: readonly string[],
  { flags = [], more = {} }: { readonly flags?: readonly string[]; readonly more?: NodeJS.ProcessEnv } = {},
): Running {
  const words = ['run', '--join', url, '--agent', agent, ...flags, '--', ...command];
  return startFlyball(words, { env: { ...env, ...more } });
}

function rowsOf(table: string): string[][] {
  return table
    .split('\n')
    .filter((line) => line.includes('gpt-5-mini'))
    .map((line) => line.split(/\s{2,}/).slice(0, 6));
}

describe('flyball serve', () => {
  it('governs many agents, with separate per-agent limits and shared global limits', async () => {
    const { url, stop } = await serve();
    const first = await joinedRun(url, 'first', calls(4)).finished;
    const second = await joinedRun(url, 'second', calls(4)).finished;
    expect([first.out, second.out]).toEqual(['200\n200\n200\n429\n', '200\n200\n429\n429\n']);
    expect(provider.meter.total().calls).toBe(5);
    const { err } = await stop();
    expect(rowsOf(err)).toEqual([
      ['first', 'openai', 'gpt-5-mini', '3', '0', '1'],
      ['second', 'openai', 'gpt-5-mini', '2', '0', '2'],
    ]);
  });

  it('prints its address and how to point an agent at it', async () => {
    const { url, stop } = await serve(['--grpc-port', '0']);
    const port = new URL(url).port;
    const { err } = await stop();
    expect(err).toMatch(/\n {2}FLYBALL_GRPC=\S*127\.0\.0\.1:\d+\n/);
    expect(err).toContain(`flyball run --join http://127.0.0.1:${port} --agent NAME -- COMMAND\n`);
    expect(err).toContain(`OPENAI_BASE_URL=http://127.0.0.1:${port}/@NAME/openai/v1\n`);
    expect(err).toContain(`ANTHROPIC_BASE_URL=http://127.0.0.1:${port}/@NAME/anthropic\n`);
    expect(err).toContain(`GOOGLE_GEMINI_BASE_URL=http://127.0.0.1:${port}/@NAME/gemini\n`);
  });

  it.each(['SIGTERM', 'SIGINT'] as const)(
    'exits with code 0 on %s once open calls have ended',
    async (signal) => {
      const { url, stop } = await serve();
      const script = `const open = ${CALL.replace('hello', 'slow')}; console.log('sent'); const r = await open; console.log(r.status, (await r.text()).length > 0);`;
      const run = joinedRun(url, 'slow', nodeCommand(script));
      await until(
        () => provider.meter.total().calls,
        (arrived) => arrived === 1,
      );
      const [served, ran] = await Promise.all([stop(signal), run.finished]);
      expect([served.code, ran.code, ran.out]).toEqual([0, 0, 'sent\n200 true\n']);
      expect(rowsOf(served.err)).toEqual([['slow', 'openai', 'gpt-5-mini', '1', '0', '0']]);
    },
  );

  it('attributes calls with no agent in the path to a default agent, "unknown" unless configured', async () => {
    const { url, stop } = await serve(['--summary', 'json']);
    await (await fetch(`${url}/openai/v1/models`)).text();
    const { err } = await stop();
    const summary: unknown = JSON.parse(err.trimEnd().split('\n').at(-1) ?? '');
    expect(summary).toMatchObject({ exitCode: 0, usage: [{ agent: 'unknown', admitted: 1 }] });
  });

  it('serves only the listed agents when --agents is set', async () => {
    const { url } = await serve(['--agents', 'coder,reviewer']);
    const good = await joinedRun(url, 'reviewer', calls(1)).finished;
    const bad = await joinedRun(url, 'stranger', calls(1)).finished;
    expect([good.out, bad.code, bad.out]).toEqual(['200\n', 125, '']);
    expect(bad.err).toContain("does not serve the agent stranger: add the agent to the sidecar's --agents");
  });

  it('reloads changed policies and logs the reload', async () => {
    const changing = createFolder({ 'p.yaml': LIMITS });
    const started = await startServe(['--policies', changing.path], env);
    running.push(started);
    changing.write('p.yaml', LIMITS.replace('limit: 3', 'limit: 2'));
    await started.said('policies changed, revision 2 is active');
    changing.write('p.yaml', 'kind: [broken');
    await started.said('the changed policies are invalid; revision 2 remains active');
    changing.remove();
  });

  it.each([
    ['--port', 'other ports with --port and --health-port', []],
    ['--grpc-port', 'another with --grpc-port', ['--port', '0']],
  ])('reports that the %s port is in use and how to choose another', async (flag, fix, others) => {
    const { url } = await serve();
    const { port } = new URL(url);
    const words = ['serve', '--policies', folder.pathOf('policy.yaml'), '--health-port', '0', flag, port];
    const end = await flyball([...words, ...others], { env });
    expect([end.code, end.err]).toEqual([
      125,
      `flyball serve: port ${port} is already in use; choose ${fix} (0 = any)\n`,
    ]);
  });

  it.each([
    [['serve'], 2, 'missing policies'],
    [['serve', '--policies', 'x', '--user-audience', 'y'], 2, '--user-audience: requires --user-keys FILE'],
    [['serve', '--policies', 'x', '--', 'python'], 2, 'To govern one command: flyball run -- python'],
    [['serve', '--policies', '/does/not/exist'], 125, 'cannot be read'],
  ])('%j exits with %d and prints a usage hint', async (words, code, text) => {
    const end = await flyball(words);
    expect([end.code, end.out, end.err.includes(text)]).toEqual([code, '', true]);
  });
});

describe('flyball run --join', () => {
  it('gives the command its agent name, forwards signals, and propagates the exit code', async () => {
    const { url } = await serve();
    const script = `process.on('SIGTERM', () => process.exit(7)); setInterval(() => {}, 1000); console.log(process.env.FLYBALL_URL, process.env.NO_PROXY);`;
    const run = joinedRun(url, 'coder', nodeCommand(script));
    const printed = (await run.printed('\n')).replace(/run-[0-9a-f]{16}/, 'ID');
    expect(printed).toContain(`${url}/run/ID/@coder 127.0.0.1,localhost,::1`);
    run.process.kill('SIGTERM');
    expect((await run.finished).code).toBe(7);
  });

  it('gives each command its own session, which `flyball mcp` finds without environment variables', async () => {
    folder.write(
      'sessions.yaml',
      policyOf(['{name: two, per: [session], unit: Requests, budget: {limit: 2, period: Total}}']),
    );
    const serving = await startServe(['--policies', folder.pathOf('sessions.yaml')], env);
    running.push(serving);
    expect((await joinedRun(serving.url, 'coder', calls(3)).finished).out).toBe('200\n200\n429\n');
    const script = `await (await ${CALL}).text(); await (await ${CALL}).text();
      const { execFileSync } = await import('node:child_process');
      const options = { input: ${JSON.stringify(`${toolCall('search')}\n`)}, env: { PATH: process.env.PATH } };
      console.log(String(execFileSync(${JSON.stringify(FLYBALL)}, ['mcp', '--name', 'a', '--', 'cat'], options)));`;
    const second = await joinedRun(serving.url, 'coder', nodeCommand(script)).finished;
    expect(second.out).toContain('Budget used up');
    expect(provider.meter.total().calls).toBe(4);
  });

  it("prints only its own agent's spending since the run began", async () => {
    const { url } = await serve();
    await joinedRun(url, 'coder', calls(1)).finished;
    await joinedRun(url, 'other', calls(1)).finished;
    const again = await joinedRun(url, 'coder', calls(3)).finished;
    expect(again.err).toContain('flyball: usage summary for coder\n');
    expect(rowsOf(again.err)).toEqual([['coder', 'openai', 'gpt-5-mini', '2', '0', '1']]);
    const idle = await joinedRun(url, 'coder', ['true'], { flags: ['--summary', 'json'] }).finished;
    expect(JSON.parse(idle.err)).toMatchObject({ exitCode: 0, usage: [], governedCalls: 0 });
  });

  it('counts a call that was still in flight when the command exited', async () => {
    const { url } = await serve();
    const stalled = CALL.replace('headers: {', "headers: {'x-provider-fault': 'stall', ");
    const script = `process.on('SIGTERM', () => process.exit(0)); ${stalled}.catch(() => {});`;
    const run = joinedRun(url, 'coder', nodeCommand(script));
    await until(
      () => provider.meter.total().calls,
      (arrived) => arrived === 1,
    );
    run.process.kill('SIGTERM');
    const { err } = await run.finished;
    const [row] = rowsOf(err);
    expect(row?.slice(3)).toEqual(['1', '0', '0']);
    const tokens = err
      .split('\n')
      .find((line) => line.startsWith('coder'))
      ?.split(/\s{2,}/)[6];
    expect(tokens).toMatch(/^~[1-9]\d*$/);
  });

  it('propagates the exit code and warns if the sidecar has exited', async () => {
    const { url, stop } = await serve();
    const script = `process.on('SIGTERM', () => process.exit(4)); setInterval(() => {}, 1000); console.log('ready');`;
    const run = joinedRun(url, 'coder', nodeCommand(script));
    await run.printed('ready');
    await stop();
    run.process.kill('SIGTERM');
    const { code, err } = await run.finished;
    expect([code, err.replace(/^flyball: limits: the policies of the flyball serve at .*\n/, '')]).toEqual([
      4,
      "flyball run: the sidecar is no longer responding; see the sidecar's own summary for usage\n",
    ]);
  });

  it.each([
    'http://example.com:15580',
    'https://127.0.0.1:15580/@coder',
    'http://192.168.0.7:15580',
    'http://0.0.0.0:15580',
    'http://127.0.0.1.example.com',
    'http://127.0.0.1:15580/@coder',
    'http://user:word@127.0.0.1:15580',
  ])('rejects %s, so that prompts and keys stay on this machine', async (url) => {
    const { code, out, err } = await joinedRun(url, 'coder', ['echo', 'ran']).finished;
    expect([code, out]).toEqual([2, '']);
    expect(err).toContain('--join: the value');
  });

  it('rejects settings that belong to the joined sidecar, whether given as flags or environment variables', async () => {
    const flags = ['--policies', 'p.yaml', '--user', 'ann'];
    const more = { FLYBALL_NAMESPACE: 'team' };
    const { code, err } = await joinedRun('http://127.0.0.1:1', 'coder', ['true'], { flags, more }).finished;
    expect(code).toBe(2);
    expect(err).toBe(
      'flyball run: --policies, FLYBALL_NAMESPACE, --user: cannot be combined with --join; configure this on the joined flyball serve instead\n',
    );
  });

  it('does not start the command if nothing is listening at the address', async () => {
    const { code, out, err } = await joinedRun('http://127.0.0.1:1', 'coder', ['echo', 'ran']).finished;
    expect([code, out]).toEqual([125, '']);
    expect(err).toContain('failed to reach a sidecar at http://127.0.0.1:1: start one with flyball serve');
    expect(err).toContain('https:// for a gateway');
  });

  it('rejects a sidecar with different upstreams', async () => {
    const { url } = await serve();
    const more = { OPENAI_BASE_URL: 'http://127.0.0.1:9/v1' };
    const { code, out, err } = await joinedRun(url, 'coder', ['echo', 'ran'], { more }).finished;
    expect([code, out]).toEqual([125, '']);
    expect(err).toBe(
      `flyball run: calls to openai are configured for http://127.0.0.1:9/v1, but the sidecar would forward them to ${provider.openaiBaseUrl}: ` +
        `set OPENAI_BASE_URL=${provider.openaiBaseUrl} to accept this, or start flyball serve with --upstream openai=http://127.0.0.1:9/v1\n`,
    );
  });

  it("compares upstreams with the provider's default when no base URL is set", async () => {
    const { url } = await serve();
    const more = { OPENAI_BASE_URL: '', ANTHROPIC_BASE_URL: '' };
    const { code, err } = await joinedRun(url, 'coder', ['true'], { more }).finished;
    expect(code).toBe(125);
    expect(err).toContain(
      'calls to openai are configured for https://api.openai.com/v1, but the sidecar would forward them to',
    );
    expect(err).toContain(
      'calls to anthropic are configured for https://api.anthropic.com, but the sidecar would forward them to',
    );
  });

  describe('another program at the address', () => {
    let server: Server | undefined;
    afterEach(() => server?.close());

    it.each([
      ['a web server', 200, '{"hello":"world"}', 'failed to reach a sidecar at'],
      ['a server that does not return JSON', 200, 'hello', 'failed to reach a sidecar at'],
      ['a server that does not have the route', 404, '', 'failed to reach a sidecar at'],
      [
        'another version',
        200,
        '{"flyball":"9.9.9","joinProtocols":[9],"upstreams":{}}',
        'runs flyball 9.9.9, but this is version',
      ],
    ])('is detected, and the command is not started (%s)', async (_name, status, body, text) => {
      const stranger = createServer((_request, response) => response.writeHead(status).end(body));
      server = stranger;
      await new Promise<void>((resolve) => stranger.listen(0, '127.0.0.1', resolve));
      const { port } = stranger.address() as AddressInfo; // A TCP server always has a port.
      const end = await joinedRun(`http://127.0.0.1:${port}`, 'coder', ['echo', 'ran']).finished;
      expect([end.code, end.out, end.err.includes(text)]).toEqual([125, '', true]);
    });
  });
});
