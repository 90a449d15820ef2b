// `flyball usage --since`, compared with what the mock provider has counted.

import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { NAME_COLUMNS } from '../../../core/history/hour-sum.ts';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { openHistory } from '../../../lib/history/sqlite-history.ts';
import { createFolder } from '../../folder.ts';
import { EVER, sumOf } from '../../lib/history/sums.ts';
import { middayZone } from '../../midday-zone.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball, nodeCommand, runWords, startServe } from '../flyball.ts';

const CANARY = 'canary-7c1f';

const folder = createFolder();
const TZ = middayZone();
let provider: Provider;
beforeAll(async () => {
  provider = await createProvider();
  const limit =
    '{name: calls, per: [agent, user], unit: Requests, rates: [{limit: 3, window: 744h}], onLimit: {action: Deny}}';
  folder.write('policy.yaml', policyOf([limit]));
});
afterAll(async () => {
  await provider.close();
  folder.remove();
});

function usage(words: string, env: NodeJS.ProcessEnv = {}) {
  return flyball(['usage', ...words.split(' ')], {
    env: { TZ, XDG_STATE_HOME: folder.pathOf('home'), ...env },
  });
}

/** Prints the status of each call. */
function run(agent: string, users: readonly string[], home = folder.pathOf('home')) {
  const script = `for (const user of ${JSON.stringify(users)}) {
    const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
      method: 'POST', headers: {'content-type': 'application/json', authorization: 'Bearer ${CANARY}'},
      body: JSON.stringify({model: user === 'sre' ? 'gpt-5' : 'gpt-5-mini', user, messages: [{role: 'user', content: '${CANARY}'}]}) });
    await response.text();
    console.log(response.status);
  }`;
  return flyball(runWords(folder.pathOf('policy.yaml'), ['--agent', agent], nodeCommand(script)), {
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: home },
  });
}

describe('after several runs, two of them concurrent', () => {
  let books: ReturnType<Provider['meter']['total']>;
  beforeAll(async () => {
    await Promise.all([run('coder', ['lead', 'lead', 'lead', 'lead', 'sre']), run('mailer', ['lead'])]);
    await run('coder', ['sre']);
    books = provider.meter.total();
  });

  it("the total matches the provider's, apart from rounding each call up to a micro-dollar", async () => {
    const { total } = JSON.parse((await usage('--since today --json')).out);
    const { inputTokens, outputTokens, costMicros } = books;
    expect(total).toMatchObject({ calls: 6, denied: 1, inputTokens, outputTokens });
    expect(total.spendMicros).toBeGreaterThanOrEqual(costMicros);
    expect(total.spendMicros).toBeLessThan(costMicros + 6);
  });

  it('the table has a row for each agent, model and user, sorted by spend', async () => {
    const { code, out, err } = await usage('--since 7d --by agent,model,user');
    expect([code, err]).toEqual([0, '']);
    const [title, , head, , ...rows] = out.trimEnd().split('\n');
    expect(title).toMatch(/^Usage from \d{4}-\d\d-\d\d until now \(.+\)$/);
    expect(head?.split(/\s{2,}/).join()).toBe(
      'agent,model,user,calls,held,denied,input tokens,cached,output tokens,USD',
    );
    expect(rows.map((row) => row.split(/\s+/).slice(0, -5).join(' '))).toEqual([
      'coder gpt-5 sre 2 0 0',
      'coder gpt-5-mini lead 3 0 1',
      'mailer gpt-5-mini lead 1 0 0',
      'total 6 0 1',
    ]);
  });

  it('each run is recorded as a session, and the file contains no prompts or API keys', async () => {
    const { rows } = JSON.parse((await usage(`--by ${NAME_COLUMNS} --json`)).out);
    expect(new Set(rows.map(({ session }: { session: string }) => session)).size).toBe(3);
    expect(readFileSync(folder.pathOf('home/flyball/usage.db'), 'latin1')).not.toContain(CANARY);
  });
});

describe('with totals from previous days', () => {
  const state = folder.pathOf('past');
  const past = (words: string) => usage(`--state ${state} ${words}`, { TZ: 'America/New_York' });
  beforeAll(async () => {
    const history = openHistory(`${state}/usage.db`);
    const at = (time: string) => ({ hourMs: Date.parse(time), inputTokens: 30, outputTokens: 12 });
    await history.add([
      sumOf({ ...at('2025-04-01T03:00Z'), user: '=cmd|"a";\u009b2J', spendMicros: 1_500_000 }),
      sumOf(at('2025-04-01T04:00Z')),
      sumOf({ hourMs: Date.parse('2025-04-01T04:00Z'), model: 'unknown', tool: 'search', spendMicros: 0 }),
      sumOf({ hourMs: Date.parse('2025-04-01T04:00Z'), agent: 'idle', calls: 0, denied: 5, spendMicros: 0 }),
    ]);
    await history.close();
  });

  it('CSV uses local time for quarters and neutralizes formulas and escape sequences in names', async () => {
    expect((await past('--period 2025 --by quarter,user --csv')).out.split('\r\n')).toEqual([
      'quarter,user,calls,held,denied,askedTools,inputTokens,outputTokens,usd,guessedUsd,subscriptionUsd,unpricedCalls,shadowDenied,longHolds,heldMs',
      `2025-Q1,"'=cmd|""a"";2J",1,0,0,0,30,12,1.50,0.00,0.00,0,0,0,0`,
      '2025-Q2,lead,2,0,5,0,30,12,0.0001,0.00,0.00,0,0,0,0',
      '',
    ]);
  });

  it('JSON preserves names and escapes control characters', async () => {
    const { out } = await past('--period 2025-Q1 --by user --json');
    expect(out).not.toContain('\u009b');
    expect(JSON.parse(out)).toMatchObject({
      from: '2025-01-01T05:00:00Z',
      to: '2025-04-01T04:00:00Z',
      timeZone: 'America/New_York',
      rows: [{ user: '=cmd|"a";\u009b2J', usd: '1.50', spendMicros: 1_500_000 }],
    });
  });

  it('FOCUS lists daily charges within their billing month and omits denials', async () => {
    const lines = (await past('--period 2025-Q2 --focus')).out.trimEnd().split('\r\n');
    const [head = [], ...rows] = lines.map((line) => line.replace(/"\{.*\}"/, 'TAGS').split(','));
    expect(rows.map((row) => Object.fromEntries(head.map((name, at) => [name, row[at]])))).toMatchObject([
      {
        BillingPeriodStart: '2025-04-01T04:00:00Z',
        BillingPeriodEnd: '2025-05-01T04:00:00Z',
        ChargePeriodStart: '2025-04-01T04:00:00Z',
        ChargePeriodEnd: '2025-04-02T04:00:00Z',
        BilledCost: '0.0001',
        ServiceName: 'gpt-5',
        ConsumedQuantity: '42',
        ConsumedUnit: 'Tokens',
        ResourceId: 'default/coder',
      },
      { BilledCost: '0.00', ServiceName: 'search', ConsumedQuantity: '1', ConsumedUnit: 'Requests' },
    ]);
    expect(lines[1]).toContain('"{""agent"":""coder"",""user"":""lead""}"');
  });
});

describe('flyball serve', () => {
  async function serve(flags: readonly string[]) {
    const words = ['--policies', folder.pathOf('policy.yaml'), ...flags];
    const served = await startServe(words, { OPENAI_BASE_URL: provider.openaiBaseUrl });
    const kill = (): Promise<unknown> => {
      served.process.kill('SIGKILL');
      return served.finished;
    };
    onTestFinished(async () => void (await kill()));
    const call = () => askChat({ openaiBaseUrl: `${served.url}/@coder/openai/v1` }, chatBody({}));
    return { url: served.url, call, kill };
  }

  it('saves usage automatically, so `flyball usage` and `flyball top` show spending after a crash', async () => {
    const state = folder.pathOf('served');
    const first = await serve(['--state', state]);
    await first.call();
    const history = openHistory(`${state}/usage.db`);
    onTestFinished(() => history.close());
    const spent = async () => (await history.query({ ...EVER, by: [] }))[0]?.spendMicros ?? 0;
    await expect.poll(spent, { timeout: 120_000 }).toBeGreaterThan(0);
    await first.kill();
    const second = await serve(['--state', state]);
    const { total } = JSON.parse((await usage(`--state ${state} --json`)).out);
    expect(total.calls).toBe(1);
    const { out } = await flyball(['top', '--url', second.url, '--once'], { env: { TZ } });
    expect(out.split('\n')[1]).toBe(`Spent today: $${total.usd}; top spenders: coder $${total.usd}`);
  });

  it('reports usage since startup when it has no state folder', async () => {
    const { url, call } = await serve([]);
    await call();
    expect(JSON.parse((await usage(`--url ${url}/@other --json`)).out).rows).toMatchObject([
      { agent: 'coder', calls: 1 },
    ]);
  });
});

it('a corrupt history blocks no calls, and `flyball run` and `flyball usage` both report it', async () => {
  mkdirSync(folder.pathOf('broken/flyball'), { recursive: true });
  folder.write('broken/flyball/usage.db', 'no database, and long enough. '.repeat(20));
  const { code, out, err } = await run('coder', ['lead'], folder.pathOf('broken'));
  expect([code, out]).toEqual([0, '200\n']);
  expect(err).toMatch(/is corrupt; .*flyball accept-loss.*history is not saved/);
  const read = await usage('--since 7d', { XDG_STATE_HOME: folder.pathOf('broken') });
  expect([read.code, read.err]).toEqual([
    125,
    expect.stringContaining('usage.db is corrupt; restore the whole folder'),
  ]);
});

it('reports an empty history with a hint and creates no file', async () => {
  const { code, out } = await usage('--period 2025-12', { XDG_STATE_HOME: folder.pathOf('new') });
  expect([code, out]).toEqual([
    0,
    expect.stringMatching(/^No calls recorded in .* from 2025-12-01 through 2025-12-31.*--state DIR/s),
  ]);
  expect(existsSync(folder.pathOf('new'))).toBe(false);
});

it.each([
  ['--since lately', 'invalid --since "lately": must be a time such as 24h, 7d'],
  ['--period 2999', '--period 2999 is in the future'],
  ['--by agent,team', 'is invalid; must be a comma-separated list of namespace, agent'],
  ['--csv --json', '--json cannot be combined with --csv'],
  ['--since 7d --reset all', '--reset applies to budgets'],
])('suggests a fix for %s', async (words, sentence) => {
  const { code, err } = await usage(words);
  expect([code, err]).toEqual([2, expect.stringContaining(sentence)]);
});

it('spend at a guessed price is marked in the table and has its own field in each export', async () => {
  const history = openHistory(folder.pathOf('guessed/usage.db'));
  const hourMs = Date.now() - (Date.now() % 3_600_000);
  await history.add([
    sumOf({ hourMs }),
    sumOf({ hourMs, model: 'gpt-99', spendMicros: 900, guessedMicros: 400 }),
  ]);
  await history.close();
  const [table = '', json = '', csv, focus] = await Promise.all(
    ['--by model', '--json', '--by model --csv', '--focus'].map(
      async (form) => (await usage(`--since today --state ${folder.pathOf('guessed')} ${form}`)).out,
    ),
  );
  expect(table.match(/~?0\.\d+$/gm)).toEqual(['~0.0009', '0.0001', '~0.0010']);
  expect(table).toContain('~ includes $0.0004 at a guessed price for gpt-99: run flyball prices update');
  expect(json).toMatch(/"spendMicros":1000,"guessedMicros":400,[^{]*}}$/m);
  expect(csv).toMatch(
    /,usd,guessedUsd,subscriptionUsd,unpricedCalls,.*\r\ngpt-99,.*,0.0009,0.0004,0.00,0,0,0,0\r\n/,
  );
  expect(focus).toMatch(
    /,x_OutputTokens,x_GuessedCost,x_SubscriptionCost,x_UnpricedCalls\r\n.*gpt-99.*,0.0004,0.00,0\r\n/,
  );
});
