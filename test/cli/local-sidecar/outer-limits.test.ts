// Which saved limits a sidecar leaves to an outer one. Leaving one that the outer sidecar does not charge would lift it.

import { expect, it } from 'vitest';
import { OuterLimits, type SharingSidecar } from '../../../cli/local-sidecar/outer-limits.ts';
import {
  type PublishedLimits,
  toPublishedRule,
  toPublishedUpstream,
} from '../../../cli/local-sidecar/published-limits.ts';
import type { Call } from '../../../core/call/call.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { createStandIn, STAND_IN } from '../../../sidecar/upstream/stand-in.ts';
import type { Upstream } from '../../../sidecar/upstream/upstream.ts';
import { createCall, createRule } from '../../core/sample-rules.ts';

const REAL = 'https://api.openai.com/v1';
const BASE_URL = 'http://127.0.0.1:7000/@a/openai/v1';

function upstreamAt(text: string, isModel = true): Upstream {
  const { origin, pathname: base } = new URL(text);
  const service = (isModel ? providerOf(PROVIDERS, 'openai') : undefined) ?? OTHER_SERVICE;
  return {
    ...STAND_IN,
    name: 'openai',
    dispatcher: createStandIn(() => undefined),
    origin,
    service,
    paths: { base, root: '', origin: '' },
  };
}

const ruleOf = (given: Partial<LimitRule> = {}, capacity = 5): LimitRule =>
  createRule({ shape: { capacity, limit: capacity, windowMs: 86_400_000 }, isMachineWide: true, ...given });

const proxyAt = (httpsProxy: string, noProxy = '') => ({ httpProxy: '', httpsProxy, noProxy });

type Case = {
  readonly upstream?: Upstream;
  readonly call?: Partial<Call>;
  readonly rule?: Partial<LimitRule>;
  readonly route?: Partial<SharingSidecar>;
  readonly outer?: Partial<PublishedLimits>;
};

function chargerOf({ upstream = upstreamAt(BASE_URL), call, rule, route, outer }: Case): string {
  const own = ruleOf(rule);
  const published: PublishedLimits = {
    format: 1,
    workload: { tenant: 'agents', agent: 'a', agents: undefined, user: undefined, pod: 'outer' },
    labels: undefined,
    rules: [toPublishedRule(own)],
    pricing: 'list prices',
    upstreams: [toPublishedUpstream(upstreamAt(REAL))],
    capture: { port: 7001, addresses: ['api.openai.com:443'] },
    ...outer,
  };
  const read = (): string => JSON.stringify(published);
  const limits = new OuterLimits([
    { port: 7000, isJoined: false, isHooked: false, proxy: undefined, read, ...route },
  ]);
  const forwarded = { user: undefined, session: undefined };
  const find = limits.toFinder(() => ({
    upstreams: new Map([['openai', upstream]]),
    pricing: 'list prices',
  }));
  const [charge] = find(createCall({ origin: upstream.origin, forwarded, ...call }), [own]);
  if (charge === undefined) return 'inner';
  return charge.isStricterHere ? 'outer, after a check here' : 'outer';
}

const real = upstreamAt(REAL);

it.each<[string, Case]>([
  ['goes to its base URL', {}],
  ['is captured by its hook', { upstream: real, route: { isHooked: true } }],
  ['is captured by its proxy', { upstream: real, route: { proxy: proxyAt('http://127.0.0.1:7001') } }],
  ['goes to it as a joined sidecar', { upstream: real, route: { isJoined: true } }],
  ['has the same agent there', { rule: { per: ['agent', 'model', 'upstream'] } }],
  [
    'names its session there too',
    { rule: { per: ['session'] }, call: { forwarded: { user: undefined, session: 's' } } },
  ],
  ['costs the same dollars there', { rule: { unit: 'USD' } }],
  ['has another price there, under a limit on requests', { outer: { pricing: 'other prices' } }],
  ['has a lower amount there', { outer: { rules: [toPublishedRule(ruleOf({}, 4))] } }],
])('the outer sidecar charges a call that %s', (_, given) => {
  expect(chargerOf(given)).toBe('outer');
});

it('a limit with a higher amount at the outer sidecar is still enforced here', () => {
  expect(chargerOf({ outer: { rules: [toPublishedRule(ruleOf({}, 6))] } })).toBe('outer, after a check here');
});

it.each<[string, Case]>([
  ['goes to another port', { upstream: upstreamAt('http://127.0.0.1:7002/openai/v1') }],
  ['is not captured', { upstream: real }],
  [
    'is exempt from its proxy',
    { upstream: real, route: { proxy: proxyAt('http://127.0.0.1:7001', 'openai.com') } },
  ],
  [
    'passes its hook through another proxy',
    { upstream: real, route: { isHooked: true, proxy: proxyAt('https://p.test') } },
  ],
  [
    'goes to a host that it does not capture',
    { upstream: upstreamAt('https://gw.test/v1'), route: { isHooked: true } },
  ],
  ['is a tool call there', { outer: { upstreams: [toPublishedUpstream(upstreamAt(REAL, false))] } }],
  ['is not forwarded, as one over gRPC', { call: { origin: undefined, forwarded: undefined } }],
  ['has another agent there', { rule: { per: ['agent'] }, call: { agent: 'b' } }],
  ['has another user there', { rule: { per: ['user'] }, call: { user: 'ann' } }],
  ['has another session there', { rule: { per: ['session'] } }],
  ['has no tag there', { rule: { per: ['tag:task'] }, call: { keys: { 'tag:task': 'one' } } }],
  ['does not match there', { rule: { match: { agents: ['b'] } }, call: { agent: 'b' } }],
  ['fails the condition there', { rule: { match: { when: 'call.user == "ann"' } }, call: { user: 'ann' } }],
  ['may cost other dollars there', { rule: { unit: 'USD' }, outer: { pricing: 'other prices' } }],
  ['has no such limit there', { outer: { rules: [] } }],
  ['is only reported there', { outer: { rules: [toPublishedRule(ruleOf({ shadow: true }))] } }],
  ['goes to a sidecar that has published nothing', { route: { read: () => '' } }],
])('the inner sidecar charges a call that %s', (_, given) => {
  expect(chargerOf(given)).toBe('inner');
});
