import { readFileSync, symlinkSync } from 'node:fs';
import { assert, expect, it } from 'vitest';
import { findAlwaysOnPolicies, withoutFolder, withoutWrappers } from '../../../cli/always-on/config.ts';
import { withAlwaysOn } from '../../../cli/always-on/policy-source.ts';
import { addMachineVariables, readServiceConfig, restoreBaseUrls } from '../../../cli/always-on/service.ts';
import { planAlwaysOn } from '../../../cli/run/always-on.ts';
import { toPausedRule, toShrunkRule } from '../../../core/adaptive/added-rules.ts';
import { WHOLE_UPSTREAM } from '../../../core/adaptive/watch-scope.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import { CLIENTS } from '../../../lib/agent-env/clients.ts';
import { readSettings } from '../../../lib/runtime/settings.ts';
import { SIDECAR_SETTINGS } from '../../../sidecar/settings/settings.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { createTextSource } from '../../text-source.ts';

const limitOf = (max: number) => policyOf([`{name: open, unit: Concurrency, max: ${max}}`]);
const namesOf = (load: PolicyLoad) => load.kind === 'loaded' && load.policies.map(({ name }) => name);
const readService = (text: string) => readServiceConfig(folderOf({ env: text }).pathOf('env'), '/home/a');

it.each(['agents.sh', 'agents.fish'])(
  '%s wraps every known agent except OpenClaw, whose commands call its gateway',
  (file) => {
    const script = readFileSync(new URL(`../../../deploy/user/${file}`, import.meta.url), 'utf8');
    const known = CLIENTS.flatMap(({ commands }) => commands.slice(0, 1)).filter(
      (name) => name !== 'openclaw',
    );
    expect(/(?:_agents=\(|for name in )([a-z ]+)/.exec(script)?.[1]?.split(' ')).toEqual(known.sort());
  },
);

it('a dangling link does not turn the always-on policies off', () => {
  const home = folderOf({ '.config/flyball/service.env': '' });
  expect(findAlwaysOnPolicies({ HOME: home.path })).toBeUndefined();
  symlinkSync('gone', home.pathOf('.config/flyball/policies'));
  expect(findAlwaysOnPolicies({ HOME: home.path })).toBe(home.pathOf('.config/flyball/policies'));
});

it('omits only the paths that the always-on folder already loads', () => {
  const home = folderOf({ 'on/a.yaml': '', 'on/.b.yaml': '', 'on/c.txt': '', 'on/more/d.yaml': '' });
  symlinkSync('on', home.pathOf('link'));
  const others = ['on/.b.yaml', 'on/c.txt', 'on/more', 'on/missing.yaml'].map(home.pathOf);
  const loaded = ['on/', 'link', 'link/a.yaml'].map(home.pathOf);
  expect(withoutFolder([...loaded, ...others], home.pathOf('on'))).toEqual(others);
});

it('a copy of an always-on policy applies once, and a different policy of that name applies beside it', async () => {
  const named = createTextSource(limitOf(1));
  const source = withAlwaysOn(createTextSource(limitOf(1)), named);
  expect(namesOf(await source.load())).toEqual(['test']);
  const changed = new Promise<PolicyLoad>(source.watch);
  named.set(`${limitOf(2)}---\n${limitOf(3).replace('test', 'test-2')}`);
  expect(namesOf(await changed)).toEqual(['test', 'test-3', 'test-2']);
  expect((await changed).warnings).toEqual([expect.stringContaining('test-3')]);
});

it('only always-on limits are machine-wide, and one warning names those that cannot be', async () => {
  const limits = [
    '{name: open, unit: Concurrency, max: 1, match: {upstreams: [openai]}}',
    '{name: chats, unit: Sessions, rates: [{limit: 2, window: 1h}]}',
    '{name: total, unit: Requests, budget: {limit: 2, period: Total}}',
  ];
  const text = `${policyOf(limits)}  sessions: {maxAge: 1h}\n  adaptive: {targets: [{upstreams: [openai]}]}\n  anomaly: {action: Alert}\n`;
  const load = await withAlwaysOn(
    createTextSource(text),
    createTextSource(text.replace('test', 'own')),
  ).load();
  assert(load.kind === 'loaded', JSON.stringify(load));
  const { rules } = planPolicySet(load.policies, { labels: {}, namespaceLabels: {} }, 1);
  const adapted = rules
    .slice(0, 1)
    .flatMap((rule) => [
      toShrunkRule({ rule, upstream: 'openai', scope: WHOLE_UPSTREAM }, 1),
      toPausedRule({ rule, upstream: 'openai', scope: WHOLE_UPSTREAM }, 0),
    ]);
  expect([...rules, ...adapted].filter(({ isMachineWide }) => isMachineWide)).toMatchObject([
    { policy: 'test', limit: 'open' },
  ]);
  expect(load.warnings.filter((warning) => warning.includes('--join'))).toEqual([
    expect.stringMatching(
      /test\/chats, spec.sessions.maxAge of \S*test, spec.adaptive of \S*test, spec.anomaly/,
    ),
  ]);
});

it("replaces only the service's base URLs, with the addresses that the service forwards to", () => {
  const env = {
    OPENAI_BASE_URL: 'http://127.0.0.1:15580/@me/openai/v1',
    ANTHROPIC_BASE_URL: 'http://localhost:15580/@me/anthropic',
    GOOGLE_GEMINI_BASE_URL: 'https://own.test',
  };
  restoreBaseUrls(
    env,
    readService('OPENAI_API_BASE=https://gateway.test/v1\nGOOGLE_GEMINI_BASE_URL=https://old.test'),
  );
  expect(env).toEqual({
    OPENAI_BASE_URL: 'https://gateway.test/v1',
    GOOGLE_GEMINI_BASE_URL: 'https://own.test',
  });
});

it("a run gets the service's settings and state folder, but keeps its own proxy, ports and output", () => {
  const lines = [
    'FLYBALL_PRICES=~/prices.json',
    'FLYBALL_PORT=1',
    'FLYBALL_DECISION_LOG=/dev/stdout',
    'FLYBALL_AGENTS=me',
  ];
  const service = readService(
    [...lines, 'HTTPS_PROXY=http://a.test', 'XDG_STATE_HOME=/state', 'TOKEN=1'].join('\r\n'),
  );
  expect(service.settings).toEqual({ prices: '/home/a/prices.json', port: 0, healthPort: 0 });
  const env = { https_proxy: 'http://b.test' };
  addMachineVariables(env, service);
  expect(env).toEqual({ https_proxy: 'http://b.test', XDG_STATE_HOME: '/state' });
  expect(() => readService('FLYBALL_UPSTREAMS=nonsense')).toThrow(/env: FLYBALL_UPSTREAMS/);
});

it.each([
  [undefined, undefined, ['bank']],
  ['https://own.test/v1', 'https://own.test/v1', ['bank']],
  ['http://127.0.0.1:15580/@me/openai/v1', 'https://gateway.test/v1', ['openai', 'bank']],
])("the service's upstreams do not divert a run whose base URL is %s", (before, after, names) => {
  const home = folderOf({
    'service.env': 'FLYBALL_UPSTREAMS=openai=https://gateway.test/v1,bank=https://bank.test',
  });
  const read = readSettings(SIDECAR_SETTINGS, { flag: new Map(), env: new Map() });
  assert(read.kind !== 'invalid');
  const settings = { ...read.settings, join: undefined, capture: undefined };
  const env = { OPENAI_BASE_URL: before };
  const plan = planAlwaysOn(home.pathOf('policies'), { settings, given: new Map() }, env);
  expect([env.OPENAI_BASE_URL, [...(plan.settings?.upstreams?.keys() ?? [])]]).toEqual([after, names]);
});

it('a run removes the wrappers from PATH, also with a trailing slash', () => {
  expect(withoutWrappers('/a/.config/flyball/bin/:/bin:/a/.config/flyball/bin')).toBe('/bin');
});
