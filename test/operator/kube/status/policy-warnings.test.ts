import { describe, expect, it } from 'vitest';
import { sumAmounts } from '../../../../core/history/hour-sum.ts';
import type { HistoryRow } from '../../../../core/history/usage-history.ts';
import type { Policy } from '../../../../core/policy/policy.ts';
import type { LabelSet } from '../../../../core/policy/value/selector.ts';
import { type AgentPod, readAgentPod } from '../../../../operator/kube/pods/agent-pod.ts';
import { PolicyWarnings } from '../../../../operator/kube/status/policy-warnings.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { allow, readPolicy } from '../sample-policies.ts';

function podOf(
  namespace: string,
  agent: string,
  labels: LabelSet,
  variables: LabelSet = {},
): [string, AgentPod] {
  const env = Object.entries({ FLYBALL_AGENT: agent, ...variables }).map(([name, value]) => ({
    name,
    value,
  }));
  const spec = { containers: [], initContainers: [{ name: 'flyball', env }] };
  return [`${namespace}/${agent}`, readAgentPod({ metadata: { namespace, name: agent, labels }, spec })];
}

const CLUSTER = {
  isSynced: true,
  version: '1',
  namespaceLabels: new Map<string, LabelSet>([
    ['agents', { team: 'sales' }],
    ['private', { secret: 'x' }],
  ]),
  pods: new Map([
    podOf('agents', 'bot', { app: 'bot' }),
    podOf('agents', 'nightly', { app: 'job' }, { FLYBALL_AGENT_ALIAS: 'nightly-29000000' }),
    podOf('private', 'hidden', {}),
  ]),
};

function policyWith(limit: object, more: object = {}): Policy {
  const limits = [{ name: 'a', unit: 'USD', budget: { limit: '5.00', period: 'Day' }, ...limit }];
  const { parsed } = readPolicy(allow(1, { limits, ...more }));
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.policy;
}

const clock = new VirtualClock();
const warnings = new PolicyWarnings(CLUSTER, clock);
const row = (namespace: string, agent: string, model: string): HistoryRow => ({
  ...sumAmounts([]),
  namespace,
  agent,
  model,
});

describe('a name that matches nothing in the cluster', () => {
  it.each<[object, RegExp]>([
    [
      { match: { models: ['gtp-4o*'] } },
      /^spec\.limits\[0\]\.match\.models contains "gtp-4o\*".*did you mean "gpt-4o\*"/,
    ],
    [{ match: { models: ['*opsu*'] } }, /did you mean "\*opus\*"/],
    [{ match: { models: ['opus'], when: 'call.model == "opus"' } }, /did you mean "\*opus\*"/],
    [{ match: { models: ['claude-*-sonet*'] } }, /did you mean "claude-\*-sonnet\*"/],
    [{ match: { models: ['my-deployment'] } }, /"my-deployment", which matches no model .* calls$/],
    [{ match: { when: 'call.model.startsWith("cluade")' } }, /match\.when .*did you mean "\*claude\*"/],
    [
      { cheaperModels: [{ fromSpentPercent: 50, replace: 'gpt-5', with: 'gpt-5-mni' }] },
      /\.with .*"gpt-5-mini"/,
    ],
    [{ match: { agents: ['bot', 'boat'] } }, /"boat", which matches no agent .*did you mean "bot"/],
    [
      { per: ['agent'], overrides: [{ key: { agent: 'nihgt*' }, limit: '1.00' }] },
      /overrides\[0\]\.key contains "nihgt\*"/,
    ],
    [{ per: ['label:taem'] }, /per uses the label "taem".*did you mean "team"/],
    [{ match: { keys: { 'label:team': ['slaes'] } } }, /value of the label "team".*did you mean "sales"/],
    [{ match: { keys: { 'label:taem': ['sales', 'research'] } } }, /keys uses the label "taem"/],
  ])('gets one warning: %j', (limit, expected) => {
    expect(warnings.find(policyWith(limit)).names).toEqual([expect.stringMatching(expected)]);
  });

  it("gets a warning when it appears in a stop, or names an agent that the policy's selector excludes", () => {
    expect(warnings.find(policyWith({}, { stops: [{ agent: 'boat' }] })).names).toHaveLength(1);
    const selector = { matchLabels: { app: 'job' } };
    expect(warnings.find(policyWith({ match: { agents: ['bot'] } }, { selector })).names).toHaveLength(1);
  });

  it('gets a warning that reveals no names from other namespaces', () => {
    const { names } = warnings.find(policyWith({ match: { agents: ['hiden'] }, per: ['label:secrt'] }));
    expect(names).toHaveLength(2);
    expect(names.join()).not.toContain('did you mean');
  });

  it('is reported for the first ten names only, and not before the pods are listed', () => {
    const policy = policyWith({ match: { agents: Array.from({ length: 20 }, (_, at) => `later-${at}`) } });
    expect(warnings.find(policy).names).toHaveLength(10);
    expect(new PolicyWarnings({ ...CLUSTER, isSynced: false }, clock).find(policy).names).toEqual([]);
  });
});

describe('a name that exists', () => {
  it.each([
    {
      match: {
        models: ['gpt-4o*', '*opus*', 'anthropic/*', 'claude-sonnet-4-5@20250929', 'ft:gpt-4o-mini*'],
      },
    },
    {
      match: {
        models: [
          'us.anthropic.claude-*',
          'eu.anthropic.claude-haiku-4-5-20251001-v1:0',
          'openai/gpt-4o:nitro',
        ],
      },
    },
    { match: { agents: ['bot', 'nightly-29000000'] }, per: ['label:team', 'label:app', 'tag:job'] },
    { match: { keys: { 'label:team': ['sal*', 'unknown'] } } },
  ])('gets no warning: %j', (limit) => {
    expect(warnings.find(policyWith(limit)).names).toEqual([]);
  });

  it("gets no warning if it is only in the namespace's usage history, which is read once a minute", async () => {
    const own = new PolicyWarnings(CLUSTER, clock);
    let reads = 0;
    own.history = {
      usage: async () => {
        reads += 1;
        return [row('agents', 'weekly', 'my-deployment'), row('private', 'hidden', 'their-deployment')];
      },
    };
    own.find(policyWith({ match: { models: ['gpt-4o'] } }));
    expect(reads).toBe(0);
    const before = own.version;
    const match = { agents: ['weekly'], models: ['my-deployment', 'their-deployment'] };
    expect(await own.findAtAdmission(policyWith({ match }))).toEqual([
      expect.stringContaining('"their-deployment"'),
    ]);
    expect([reads, own.version === before]).toEqual([1, false]);
  });

  it('is still checked if the history cannot be read', async () => {
    const own = new PolicyWarnings(CLUSTER, clock);
    own.history = { usage: () => Promise.reject(new Error('etcd is unavailable')) };
    expect(await own.findAtAdmission(policyWith({ match: { agents: ['bot', 'boat'] } }))).toHaveLength(1);
  });
});

it('an override gets a warning once it expires, even if the policy is unchanged', () => {
  const time = new VirtualClock();
  const own = new PolicyWarnings(CLUSTER, time);
  const until = new Date(time.wallMs() + 30_000).toISOString();
  const policy = policyWith({
    per: ['label:team'],
    overrides: [{ key: { 'label:team': 'sales' }, limit: '9.00', until }],
  });
  const before = own.version;
  expect(own.find(policy).expired).toEqual([]);
  time.advance(60_000);
  expect(own.version).not.toBe(before);
  expect(own.find(policy).expired).toEqual([
    expect.stringMatching(/^spec\.limits\[0\]\.overrides\[0\] expired at 2/),
  ]);
});

describe('a limit on an upstream', () => {
  const MAIL = { FLYBALL_UPSTREAMS: 'mail=http://mail:9000,opena=http://own:80' };
  const PROXY = { FLYBALL_FORWARD_PROXY: 'true' };
  const limitOn = (upstream: string, app = 'bot'): Policy =>
    policyWith({ match: { upstreams: [upstream] } }, { selector: { matchLabels: { app } } });
  const warningsWith = (variables: LabelSet): PolicyWarnings => {
    const pods = new Map([
      podOf('agents', 'bot', { app: 'bot' }, variables),
      podOf('agents', 'other', {}, { FLYBALL_UPSTREAMS: 'billing-db=http://db:5432' }),
    ]);
    return new PolicyWarnings({ ...CLUSTER, pods }, clock);
  };

  it.each([
    [
      'billing-db',
      {},
      /"billing-db", which matches no upstream of the selected pods.*flyball.dev\/upstreams/,
    ],
    ['billing-db', PROXY, /"billing-db", which matches no upstream/],
    ['billing-*', MAIL, /"billing-\*", which matches no upstream/],
    ['api.github.com', {}, /matches no upstream/],
    ['mial', MAIL, /did you mean "mail"/],
    ['antropic', {}, /did you mean "anthropic"/],
  ])('gets a warning if no selected pod has it: %s in a pod with %j', (upstream, variables, expected) => {
    expect(warningsWith(variables).find(limitOn(upstream)).names).toEqual([expect.stringMatching(expected)]);
  });

  it.each([
    ['openai', {}],
    ['mai*', MAIL],
    ['opena', MAIL],
    ['api.github.com', PROXY],
    ['*hub*', PROXY],
  ])('gets no warning if a selected pod can call it: %s in a pod with %j', (upstream, variables) => {
    expect(warningsWith(variables).find(limitOn(upstream)).names).toEqual([]);
  });

  it('gets no warning before the policy has a pod', () => {
    expect(warningsWith({}).find(limitOn('mail', 'later')).names).toEqual([]);
  });

  it('gets no warning once a selected agent has called it, as through flyball mcp', async () => {
    const own = warningsWith({});
    const rows = [
      { ...row('agents', 'bot', 'unknown'), upstream: 'files' },
      { ...row('agents', 'other', 'unknown'), upstream: 'billing-db' },
    ];
    own.history = { usage: async ({ by }) => (by.includes('upstream') ? rows : []) };
    expect(await own.findAtAdmission(limitOn('files'))).toEqual([]);
    expect(await own.findAtAdmission(limitOn('billing-db'))).toHaveLength(1);
  });
});
