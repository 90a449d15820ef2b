// The messages of `flyball run` about limits: while its command runs, at its end, and afterwards.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { type Finished, flyball, nodeCommand, runWords, startFlyball, startOnTerminal } from '../flyball.ts';

const ONE_AN_HOUR = '{name: calls, unit: Requests, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}';

let provider: Provider;
let folder: Folder;
let env: NodeJS.ProcessEnv;
beforeAll(async () => {
  provider = await createProvider();
  folder = createFolder({
    'policy.yaml': policyOf([ONE_AN_HOUR]),
    'held.yaml': policyOf([
      // The second call uses up both limits, and the first of them then counts as the most utilized.
      '{name: total, unit: Requests, budget: {limit: 2, period: Total}}',
      '{name: calls, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 60s}}',
    ]),
    'cheaper.yaml': policyOf([
      '{name: lasting, unit: USD, budget: {limit: "0.001", period: Total}, cheaperModels: [{fromSpentPercent: 1, replace: "*", with: gpt-5-nano}]}',
    ]),
    'tools.yaml': policyOf([ONE_AN_HOUR], '  restrictedTools: ["*"]\n  governAgentTools: Named'),
    'quiet.yaml': policyOf([ONE_AN_HOUR.replace('unit:', 'warnAt: [], unit:')]),
    'shadow.yaml': policyOf([ONE_AN_HOUR]).replace('spec:', 'spec:\n  mode: Shadow'),
  });
  env = { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: folder.pathOf('home') };
});
afterAll(async () => {
  folder.remove();
  await provider.close();
});

/** Makes `times` calls and looks up each decision, which ensures that it has been reported. */
const call = (times: number): string => `
  for (let i = 0; i < ${times}; i++) {
    const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
      method: 'POST', headers: {'content-type': 'application/json'},
      body: JSON.stringify({model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{role: 'user', content: 'hello'}]}) });
    await response.text();
    await (await fetch(process.env.FLYBALL_URL + '/v1/decisions/' + response.headers.get('flyball-decision'))).text();
  }`;

const ENTER = '\x1b[?1049h';
const LEAVE = '\x1b[?1049l';

/** Runs the script under flyball on a terminal of its own. */
async function onTerminal(script: string): Promise<string> {
  const words = runWords(folder.pathOf('policy.yaml'), ['--agent', 'coder'], nodeCommand(script));
  const { out } = await startOnTerminal(words, env).finished;
  return out.replaceAll('\r\n', '\n');
}

const LINE =
  /^flyball: coder was denied for [\w ]+, until [\w: ]+\.\s+The\s+call\s+would\s+have\s+exceeded\s+the\s+limit\s+test\/calls\s+\(1\s+request\s+per\s+hour\)\.\s+See\s+flyball explain [0-9A-Z]{26}$/m;

it("a command is notified when an earlier run's spending switches it to a cheaper model", async () => {
  const run = async (): Promise<string> =>
    (
      await flyball(runWords(folder.pathOf('cheaper.yaml'), ['--agent', 'coder'], nodeCommand(call(1))), {
        env,
      })
    ).err;
  expect(await run()).not.toContain('gpt-5-nano');
  expect(await run()).toMatch(
    /^flyball: coder uses gpt-5-nano instead of gpt-5-mini: 1 % of the budget test\/lasting is spent/m,
  );
});

describe('a command whose call is denied', () => {
  it('gets an immediate message at most once per limit per minute, and the summary shows the reason and id', async () => {
    const words = runWords(folder.pathOf('policy.yaml'), ['--agent', 'coder'], nodeCommand(call(4)));
    const { err } = await flyball(words, { env });
    expect(err.match(new RegExp(LINE, 'gm'))).toHaveLength(1);
    expect(err).toMatch(
      /coder .* 1 +0 +3 .*\nFor the last REQUEST_RATE_EXCEEDED: flyball explain [0-9A-Z]{26}\n/,
    );
  });

  it('gets no message when the summary is JSON', async () => {
    const flags = ['--agent', 'coder', '--summary', 'json'];
    const words = runWords(folder.pathOf('quiet.yaml'), flags, nodeCommand(call(2)));
    const { err } = await flyball(words, { env });
    const id = expect.stringMatching(/^[0-9A-Z]{26}$/);
    const lastRefusal = { reason: 'REQUEST_RATE_EXCEEDED', id };
    expect(JSON.parse(err)).toMatchObject({ usage: [{ refused: 1, wouldRefuse: 0, lastRefusal }] });
  });

  it('has its denial saved, so flyball explain shows it after the run without extra flags', async () => {
    const words = runWords(folder.pathOf('policy.yaml'), ['--agent', 'coder'], nodeCommand(call(2)));
    const { err } = await flyball(words, { env });
    const id = /flyball explain ([0-9A-Z]{26})/.exec(err)?.[1] ?? '';
    const explained = await flyball(['explain', id], { env });
    expect([explained.code, explained.err]).toEqual([0, '']);
    expect(explained.out).toContain('denied (DEFERRED, REQUEST_RATE_EXCEEDED)\n');
  });

  it('gets the message on its terminal if its output is line-based', async () => {
    const shown = await onTerminal(`${call(2)} console.log('done');`);
    expect(shown.slice(0, shown.indexOf('done'))).toMatch(LINE);
  });

  it('gets messages only at exit if it is a full-screen program', async () => {
    const shown = await onTerminal(
      `process.stdin.setRawMode(true); process.stdout.write('${ENTER}'); ${call(2)}
       process.stdout.write('${LEAVE}'); process.stdin.setRawMode(false); process.exit();`,
    );
    const [before = '', after = ''] = shown.split(LEAVE);
    expect(before.slice(before.indexOf(ENTER))).toBe(ENTER);
    expect(after).toMatch(LINE);
  });
});

it('the message for a held call names the limit that delayed the call, not the most utilized limit', async () => {
  const release = Promise.withResolvers<void>();
  const slow = await createProvider({ behaviour: { heldUntil: release.promise } });
  onTestFinished(() => slow.close());
  // One call keeps the slot until the other has been held for over a second, because shorter holds get no message.
  const script = `const call = async () => { ${call(1)} }; call(); call();
    while (!(await (await fetch(new URL('/v1/top', process.env.FLYBALL_URL))).json()).agents[0]?.heldNow);
    setTimeout(() => console.log('held'), 1100);`;
  const words = runWords(folder.pathOf('held.yaml'), ['--agent', 'coder'], nodeCommand(script));
  const running = startFlyball(words, { env: { ...env, OPENAI_BASE_URL: slow.openaiBaseUrl } });
  await running.printed('held');
  release.resolve();
  expect((await running.finished).err).toMatch(
    /^flyball: coder waited \d+ s for test\/calls; flyball explain/m,
  );
});

it('Shadow denials appear in a summary column but print no message', async () => {
  const words = runWords(folder.pathOf('shadow.yaml'), ['--agent', 'coder'], nodeCommand(call(3)));
  const { err }: Finished = await flyball(words, { env });
  expect(err).not.toContain('See flyball explain');
  expect(err).toMatch(/denied +would deny/);
  expect(err).toMatch(
    /coder .* 3 +0 +0 +2 .*\nFor the last REQUEST_RATE_EXCEEDED: flyball explain [0-9A-Z]{26}\n/,
  );
});

describe('a rule that applies only to tool servers', () => {
  it.each([
    ['triggers a warning when there is no tool server', [], true],
    [
      'triggers a warning when the only upstream is a model provider',
      ['--upstream', 'openai=http://127.0.0.1:1/v1'],
      true,
    ],
    ['triggers no warning when there is a tool server', ['--upstream', 'mail=http://127.0.0.1:1'], false],
  ])('%s', async (_name, settings, isSaid) => {
    const { err } = await flyball(runWords(folder.pathOf('tools.yaml'), settings, nodeCommand('')), { env });
    expect(err.includes('spec.restrictedTools has no effect')).toBe(isSaid);
  });
});

it('a run without policies reports that it only measures, and fits its summary in 80 columns', async () => {
  provider.meter.reset();
  const words = ['run', '--port', '0', '--health-port', '0', '--agent', 'a-long-name-for-an-agent', '--'];
  const { code, out } = await startOnTerminal([...words, ...nodeCommand(call(1))], {
    OPENAI_BASE_URL: provider.openaiBaseUrl,
  }).finished;
  const { calls, inputTokens, outputTokens } = provider.meter.total();
  expect([code, calls]).toEqual([0, 1]);
  expect(out).toContain('flyball: no limits, so calls are only measured; set one with --budget DOLLARS');
  const summary = out.slice(out.indexOf('flyball: usage summary'));
  expect(summary).toMatch(
    new RegExp(`an-agent\\s.*openai +gpt-5-mini +1 +0 +0 +${inputTokens} +${outputTokens} `, 's'),
  );
  expect(summary.split('\r\n').filter(({ length }) => length > 80)).toEqual([]);
});
