// Every setting of a sidecar can also be set in a cluster, or the manual explains why not.

import { describe, expect, it } from 'vitest';
import { readSettings, type SettingsTable } from '../../lib/runtime/settings.ts';
import { injectSidecar } from '../../operator/inject/injection.ts';
import { INJECTION_SETTINGS, toInjectionSettings } from '../../operator/inject/injection-settings.ts';
import type { Container, Pod } from '../../operator/inject/pod.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { OPERATOR_SETTINGS } from '../../operator/kube/operator-settings.ts';
import { SETTINGS_IN_CLUSTER } from '../../scripts/settings-in-cluster.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { CLUSTER_SETTINGS, parseClusterSettings } from '../../sidecar/settings/cluster-settings.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { createFolder } from '../folder.ts';
import { patched } from '../operator/inject/kubelet.ts';
import { PLACE } from '../operator/inject/settings.ts';
import { createIssuer } from '../sidecar/identity/token-issuer.ts';
import { find, type Manifest, parse, template } from './chart.ts';

const ANNOTATIONS: Partial<Record<keyof typeof POD_KEYS, string>> = {
  agent: 'coder',
  upstreams: 'mail=http://mail',
  taskWebhooks: 'http://agent/hooks',
  providerKeys: 'openai=llm',
  upstreamCa: 'company',
  decisionLog: 'true',
  keyRoutes: '/v1/fine_tuning/*',
  websockets: 'off',
  awsSigning: 'any',
  longDenials: 'retry',
  forwardProxy: 'true',
  capture: 'all',
  strictCaps: 'keep',
  maxBody: '64MiB',
  upstreamTimeout: '1s',
  streamTimeout: '2s',
  connectTimeout: '3s',
  requestTimeout: '4s',
  headersTimeout: '6s',
  grace: '7s',
};

/** Exceeds the length limit of other settings, and contains text that Kubernetes would expand as variables. */
const PRICES = JSON.stringify({ extends: 'built-in', date: '2026-12-24', models: { a$$b: 'gpt-5' } }).padEnd(
  9_000,
  '\n',
);

const VALUES = {
  otlp: { endpoint: 'http://collector:4318' },
  sidecar: {
    prices: PRICES,
    unpricedModels: 'deny',
    withoutPolicy: 'deny',
    withoutToken: 'deny',
    userKeys: JSON.stringify({ keys: [createIssuer('one').jwk] }),
    userKeysUrl: 'https://id.example/keys',
    userTokenHeader: 'x-who',
    userClaim: 'email',
    userIssuer: 'us',
    userAudience: 'agents',
    userRequiredClaims: 'hd=example.com,groups=a',
  },
};

function renderWith(values: object): readonly Manifest[] {
  const folder = createFolder({ 'values.json': JSON.stringify(values) });
  try {
    return parse(template('-f', folder.pathOf('values.json')));
  } finally {
    folder.remove();
  }
}

/** Parses a container's settings as its process would. */
function read<Table extends SettingsTable>(table: Table, container: Container | undefined) {
  const env = new Map(container?.env?.map(({ name, value }) => [name, value?.replaceAll('$$', '$')]));
  const settings = readSettings(table, { flag: new Map(), env });
  if (settings.kind === 'invalid') throw new Error(settings.problems.join('\n'));
  return settings.settings;
}

/** The sidecar injected for these annotations and chart values, and the configuration sent to it. */
function install(values: object, given: typeof ANNOTATIONS) {
  const [operator] = find(renderWith(values), 'Deployment', 'limits').spec.template.spec.containers;
  const annotations = Object.fromEntries(
    Object.entries(given).map(([name, value]) => [POD_KEYS[name as keyof typeof POD_KEYS].key, value]),
  );
  const containers = [{ name: 'agent', env: [{ name: 'OPENAI_BASE_URL', value: 'http://gateway/v1' }] }];
  const ownerReferences = [{ kind: 'Workflow', name: 'report-x7k2p', controller: true }];
  const pod: Pod = {
    metadata: { labels: { app: 'coder' }, annotations, ownerReferences },
    spec: { containers },
  };
  const injection = injectSidecar(
    pod,
    PLACE,
    toInjectionSettings(read(INJECTION_SETTINGS, operator), PROVIDERS),
  );
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  const [sidecar] = patched(pod, injection.patch).spec.initContainers ?? [];
  const { sidecarSettings, pricesUrl } = OPERATOR_SETTINGS;
  const own = read({ sidecarSettings, pricesUrl }, operator);
  return { sidecar, sent: own.sidecarSettings ?? '', fetched: own.pricesUrl };
}

describe('in a cluster', () => {
  it('each sidecar setting can be configured as documented, unless it is explicitly exempt', () => {
    const pricesUrl = 'https://mirror.example/data.json';
    const { sidecar, sent, fetched } = install(
      { ...VALUES, sidecar: { ...VALUES.sidecar, pricesUrl } },
      ANNOTATIONS,
    );
    // The operator fetches prices for all sidecars.
    expect(fetched?.href).toBe(pricesUrl);
    const variables = new Set([
      ...[sidecar, install({}, {}).sidecar].flatMap((each) => each?.env?.map(({ name }) => name) ?? []),
      OPERATOR_SETTINGS.pricesUrl.env,
    ]);
    const reached = Object.entries(SIDECAR_SETTINGS)
      .filter(
        ([name, { env }]) => variables.has(env) || (name in CLUSTER_SETTINGS && name in JSON.parse(sent)),
      )
      .map(([name]) => name);
    const promised = Object.entries(SETTINGS_IN_CLUSTER).flatMap(([name, way]) =>
      'none' in way ? [] : [name],
    );
    expect(Object.keys(SETTINGS_IN_CLUSTER).sort()).toEqual(Object.keys(SIDECAR_SETTINGS).sort());
    expect(reached.sort()).toEqual(promised.sort());
  });

  it('sidecars read the settings from annotations and values', () => {
    const { sidecar, sent } = install(VALUES, ANNOTATIONS);
    expect(read(SIDECAR_SETTINGS, sidecar)).toMatchObject({
      strictCaps: 'keep',
      maxBody: 2 ** 26,
      upstreamTimeout: 1_000,
      streamTimeout: 2_000,
      connectTimeout: 3_000,
      requestTimeout: 4_000,
      headersTimeout: 6_000,
      grace: 7_000,
    });
    expect(JSON.parse(sent)).toEqual(VALUES.sidecar);
    expect(parseClusterSettings(sent)).toMatchObject({ unpricedModels: 'deny', userAudience: 'agents' });
  });

  it('the defaults apply when the values come from an older chart that lacks the sidecar settings', () => {
    const absent = Object.fromEntries(Object.keys(CLUSTER_SETTINGS).map((name) => [name, null]));
    expect(parseClusterSettings(install({ sidecar: absent }, {}).sent)).toEqual(parseClusterSettings(''));
    expect(parseClusterSettings(install({}, {}).sent)).toEqual(parseClusterSettings(''));
  });

  it("capture is off by default, and the pod's setting overrides the chart's", () => {
    const modeOf = (sidecar: object, given = {}) =>
      read(SIDECAR_SETTINGS, install({ sidecar }, given).sidecar).podCapture;
    expect([
      modeOf({}),
      modeOf({ capture: null }),
      modeOf({ capture: 'hooks' }),
      modeOf({ capture: 'hooks' }, { capture: 'off' }),
    ]).toEqual([undefined, undefined, 'hooks', undefined]);
  });

  it('workflow runs share one agent name unless the chart restores legacy names', () => {
    const agentOf = (sidecar: object) => read(SIDECAR_SETTINGS, install({ sidecar }, {}).sidecar).agent;
    expect([agentOf({}), agentOf({ agentNames: null }), agentOf({ agentNames: 'per-run' })]).toEqual([
      'report',
      'report',
      'report-x7k2p',
    ]);
  });

  it('containers wait for the sidecar by a hook, unless the chart has NetworkPolicies or restores the probe', () => {
    const waitOf = (values: object) =>
      /FLYBALL_SIDECAR_STARTUP_WAIT\W+value\W+(\w+)/.exec(JSON.stringify(renderWith(values)))?.[1];
    const networkPolicy = { enabled: true };
    expect([
      waitOf({}),
      waitOf({ sidecar: { startupWait: null } }),
      waitOf({ sidecar: { startupWait: 'probe' } }),
      waitOf({ networkPolicy }),
      waitOf({ networkPolicy, sidecar: { startupWait: 'hook' } }),
    ]).toEqual(['hook', 'hook', 'probe', 'probe', 'hook']);
  });

  it('helm rejects prices that would prevent a process from starting', () => {
    expect(() => renderWith({ sidecar: { prices: ' '.repeat(2 ** 17) } })).toThrow('exceed 127 KiB');
  });
});
