// Tests what `flyball run` and `flyball usage` report about prompt caching when there is no policy file.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { toDollars } from '../../../core/call/dollars.ts';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder } from '../../folder.ts';
import { middayZone } from '../../midday-zone.ts';
import { FLYBALL, flyball, nodeCommand } from '../flyball.ts';

/** The provider reads only the first 5,000 tokens of each prompt from its cache. */
const AGENT = `const messages = [{role: 'user', content: 'Read the files. '.repeat(5_000)}];
for (let turn = 0; turn < 5; turn++) {
  const response = await fetch(process.env.ANTHROPIC_BASE_URL + '/v1/messages', {
    method: 'POST', headers: {'content-type': 'application/json', 'x-api-key': 'key', 'anthropic-version': '2023-06-01'},
    body: JSON.stringify({model: 'claude-sonnet-4-5', max_tokens: 50, system: 'Turn ' + turn, messages}) });
  messages.push({role: 'assistant', content: (await response.json()).content}, {role: 'user', content: 'Continue.'});
}`;

const folder = createFolder();
const env = { TZ: middayZone(), XDG_STATE_HOME: folder.pathOf('home') };
const usage = async (...flags: string[]) => (await flyball(['usage', ...flags], { env })).out;
let provider: Provider;
let summary: string;
beforeAll(async () => {
  provider = await createProvider({ behaviour: { cacheReadTokens: 5_000 } });
  const words = [
    'run',
    '--port',
    '0',
    '--health-port',
    '0',
    '--budget',
    '5/day',
    '--',
    ...nodeCommand(AGENT),
  ];
  summary = (await flyball(words, { env: { ...env, ANTHROPIC_BASE_URL: provider.anthropicBaseUrl } })).err;
});
afterAll(async () => {
  await provider.close();
  folder.remove();
});

it('the summary and both usage tables show the cached input percentage and the cost of cache misses', async () => {
  for (const text of [summary, await usage(), await usage('--since', 'today')]) {
    expect(text).toMatch(/ cached\b.*\n.*\n.* 24 %/);
    expect(text).toContain('Repeated prompt cache misses cost about $0.16');
  }
  expect(JSON.parse(await usage('--json')).total).toMatchObject({
    cacheReadTokens: provider.meter.total().cacheReadTokens,
    cacheUnknownTokens: 0,
    cacheLostMicros: expect.closeTo(162_000, -4),
  });
});

it('nested runs record each call and its cache miss cost only once', async () => {
  const mock = await createProvider({ behaviour: { cacheReadTokens: 5_000 } });
  onTestFinished(() => mock.close());
  const own = { ...env, XDG_STATE_HOME: folder.pathOf('nested'), ANTHROPIC_BASE_URL: mock.anthropicBaseUrl };
  const run = ['run', '--port', '0', '--health-port', '0', '--'];
  await flyball([...run, FLYBALL, ...run, ...nodeCommand(AGENT)], { env: own });
  const { out } = await flyball(['usage', '--since', 'today', '--json'], { env: own });
  expect(JSON.parse(out).total).toMatchObject({
    calls: 5,
    spendMicros: mock.meter.total().costMicros,
    cacheLostMicros: expect.closeTo(162_000, -4),
  });
});

it('the budget table shows dollars and cents', async () => {
  const [, used, limit] = / (\S+) +(\S+) +USD /.exec(await usage()) ?? [];
  expect([used, limit]).toEqual([toDollars(provider.meter.total().costMicros), '$5.00']);
});
