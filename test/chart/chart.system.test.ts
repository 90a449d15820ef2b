// How the chart renders its values. Needs no cluster.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import { NOTICE_SETTINGS } from '../../lib/notices/notice-settings.ts';
import { OTLP_SETTINGS } from '../../lib/runtime/otlp/otlp-settings.ts';
import { readSettings } from '../../lib/runtime/settings.ts';
import { INJECTION_SETTINGS, toInjectionSettings } from '../../operator/inject/injection-settings.ts';
import { sidecarContainer, sidecarVolumes } from '../../operator/inject/sidecar-container.ts';
import { OPERATOR_SETTINGS } from '../../operator/kube/operator-settings.ts';
import { PAGE_PORT } from '../../operator/kube/page/page-settings.ts';
import { type Right, rightsOf } from '../../operator/kube/rights.ts';
import { VERSION } from '../../scripts/release/version.ts';
import { find, type Manifest, parse, render, template } from './chart.ts';

const VALUES_HA = new URL('../../helm/flyball/values-ha.yaml', import.meta.url).pathname;

/** Values that enable every optional feature. */
const EVERYTHING = [
  ...['networkPolicy.enabled=true', 'monitoring.podMonitors=true', 'monitoring.alerts=true'],
  ...['monitoring.dashboard=true', 'etcd.replicas=3', 'imagePullSecrets[0].name=registry'],
];

type Pod = {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly spec: Readonly<Record<string, unknown>> & { readonly containers: readonly Container[] };
};
type Container = Readonly<Record<string, unknown>> & { readonly image: string };

/** Pods and pod templates, keyed by object name without the hash. */
function podsOf(manifests: readonly Manifest[]): ReadonlyMap<string, Pod> {
  return new Map(
    manifests.flatMap((manifest): [string, Pod][] => {
      const pod = manifest.kind === 'Pod' ? manifest : manifest.spec?.template;
      return pod?.spec?.containers === undefined
        ? []
        : [[manifest.metadata.name.replace(/-[0-9a-f]{8}$/, ''), pod as Pod]];
    }),
  );
}

const PODS = [
  'limits',
  'limits-etcd',
  'limits-needs-its-image--run-make-image',
  'limits-pull-etcd-image',
  'limits-test',
];

/** Returns a role's rules in the operator's own format. */
function readRights({ rules }: Manifest): readonly Right[] {
  return (rules as readonly Readonly<Record<string, readonly string[]>>[]).map(
    ({ apiGroups = [], resources = [], resourceNames, verbs = [] }) => {
      expect(apiGroups).toHaveLength(1);
      const names = resourceNames === undefined ? {} : { names: resourceNames };
      return { group: String(apiGroups[0]), resources, verbs, ...names };
    },
  );
}

describe('the chart', () => {
  it('gives a busy operator time to respond to probes', () => {
    expect(podsOf(render()).get('limits')?.spec.containers[0]).toMatchObject({
      readinessProbe: { timeoutSeconds: 5 },
      livenessProbe: { timeoutSeconds: 10, failureThreshold: 6 },
    });
  });

  it("configures the operators' keys, port and egress for the approval webhook", () => {
    const url = 'approvals.url=https://approvals.example:8443/in';
    const manifests = render('networkPolicy.enabled=true', 'approvals.keySecret=signing', url);
    const pod = podsOf(manifests).get('limits')?.spec;
    expect(pod?.volumes).toEqual([{ name: 'approvals', secret: { secretName: 'signing' } }]);
    expect(pod?.containers[0]?.volumeMounts).toMatchObject([{ mountPath: '/etc/approvals' }]);
    const { egress, ingress } = find(manifests, 'NetworkPolicy', 'limits').spec;
    expect(egress).toContainEqual({ ports: [{ port: 8443 }] });
    expect(ingress).toContainEqual({ ports: [{ port: 'approvals' }] });
    expect(() => render(url)).toThrow('requires approvals.keySecret');
  });

  it("mounts the hub certificate and allows operator egress to the hub's port", () => {
    const url = 'hub.url=https://hub.example:15591';
    const manifests = render('networkPolicy.enabled=true', 'hub.tlsSecret=eu', url);
    expect(podsOf(manifests).get('limits')?.spec.volumes).toEqual([
      { name: 'hub', secret: { secretName: 'eu' } },
    ]);
    expect(find(manifests, 'NetworkPolicy', 'limits').spec.egress).toContainEqual({
      ports: [{ port: 15591 }],
    });
    expect(() => render(url)).toThrow('hub.tlsSecret');
  });

  it('opens the web UI port when page.url is set, and still renders when `page` is null', () => {
    const partsOf = (value: string): readonly unknown[] => {
      const manifests = render('networkPolicy.enabled=true', value);
      expect(find(manifests, 'Service', 'limits').spec.ports).toContainEqual(
        expect.objectContaining({ name: 'page', port: PAGE_PORT }),
      );
      const env = podsOf(manifests).get('limits')?.spec.containers[0]?.env as { name: string }[];
      return [
        env.find(({ name }) => name === 'FLYBALL_PAGE_URL'),
        JSON.stringify(find(manifests, 'NetworkPolicy', 'limits').spec.ingress).includes('page'),
      ];
    };
    const value = 'https://flyball.example.com';
    expect(partsOf(`page.url=${value}`)).toEqual([{ name: 'FLYBALL_PAGE_URL', value }, true]);
    expect(partsOf('page=null')).toEqual([undefined, false]);
    expect(() => render('page.url=flyball.example.com')).toThrow('page');
  });

  it('passes the size of budget shares to the operators', () => {
    const envOf = (...values: string[]) => podsOf(render(...values)).get('limits')?.spec.containers[0]?.env;
    expect(envOf()).toContainEqual({ name: 'FLYBALL_BUDGET_SHARES', value: 'by-use' });
    expect(envOf('budgetShares=large')).toContainEqual({ name: 'FLYBALL_BUDGET_SHARES', value: 'large' });
    expect(() => render('budgetShares=small')).toThrow('budgetShares');
  });

  it('has pods that the restricted Pod Security Standard accepts', () => {
    const pods = podsOf(render(...EVERYTHING));
    expect([...pods.keys()].sort()).toEqual(PODS);
    for (const { spec } of pods.values()) {
      for (const forbidden of ['hostNetwork', 'hostPID', 'hostIPC']) expect(spec[forbidden]).toBeUndefined();
      for (const container of spec.containers)
        expect(container.securityContext).toEqual({
          runAsNonRoot: true,
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ['ALL'] },
          seccompProfile: { type: 'RuntimeDefault' },
        });
    }
  });

  it.each([
    ["the chart's etcd", []],
    ['an external etcd', ['etcd.endpoints={https://etcd:2379}']],
    ['an external etcd with TLS', ['etcd.endpoints={https://etcd:2379}', 'etcd.tlsSecret=tls']],
  ])('mounts exactly the volumes that each pod has, with %s', (_, values) => {
    const manifests = render('backup.schedule=@hourly', 'backup.claim=backups', ...values);
    const jobs = manifests.map((each) => ({ ...each, spec: each.spec?.jobTemplate?.spec ?? each.spec }));
    const namesOf = (list: unknown) => ((list ?? []) as { name: string }[]).map(({ name }) => name);
    expect([...podsOf(jobs).keys()]).toContain('limits-backup');
    for (const [name, { spec }] of podsOf(jobs)) {
      const containers = [...((spec.initContainers ?? []) as Container[]), ...spec.containers];
      const claims = jobs.find(({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === name)?.spec
        .volumeClaimTemplates;
      const claimed = namesOf(claims?.map(({ metadata }: Manifest) => metadata));
      const mounted = containers.flatMap(({ volumeMounts }) => namesOf(volumeMounts));
      expect(new Set(mounted), name).toEqual(new Set([...namesOf(spec.volumes), ...claimed]));
    }
  });

  it('lets OpenShift assign user ids and allows its DNS servers', () => {
    const values = [...EVERYTHING, 'backup.schedule=@hourly', 'backup.claim=backups'].flatMap((value) => [
      '--set',
      value,
    ]);
    const text = template('--api-versions', 'security.openshift.io/v1', ...values);
    expect(text).not.toMatch(/(?:runAsUser|runAsGroup|fsGroup):|"?port"?: ?53\b/);
    for (const { metadata } of podsOf(parse(text)).values())
      expect(metadata).toMatchObject({ annotations: { 'openshift.io/required-scc': 'restricted-v2' } });
  });

  it('enables hostNetwork only for operators, and rolls them out without surge pods', () => {
    const manifests = render('hostNetwork=true', ...EVERYTHING);
    const onHost = [...podsOf(manifests)].filter(([, { spec }]) => spec.hostNetwork);
    expect(onHost).toMatchObject([['limits', { spec: { dnsPolicy: 'ClusterFirstWithHostNet' } }]]);
    expect(find(manifests, 'Deployment', 'limits').spec.strategy.rollingUpdate.maxSurge).toBe(0);
    const [toEtcd] = find(manifests, 'NetworkPolicy', 'limits-etcd').spec.ingress;
    expect(toEtcd).toEqual({ ports: [{ port: 'client' }] });
    for (const port of [443, 10_250])
      expect(() => render('hostNetwork=true', `webhook.port=${port}`)).toThrow(
        'cannot be used with hostNetwork',
      );
  });

  it('pulls every image from the configured repository with an explicit version', () => {
    const own = ['image.repository=registry.bank/flyball', 'etcd.image.repository=registry.bank/etcd'];
    const imagesOf = (...values: string[]): string[] =>
      [...podsOf(render(...EVERYTHING, ...own, ...values)).values()]
        .flatMap(({ spec }) => spec.containers.map(({ image }) => image))
        .sort();
    const flyball = `registry.bank/flyball:${VERSION}`;
    const etcd = expect.stringMatching(/^registry\.bank\/etcd:3\.6\.\d+$/);
    expect(imagesOf()).toEqual([etcd, etcd, flyball, flyball]);
    const pinned = 'registry.bank/flyball@sha256:12';
    expect(imagesOf('image.digest=sha256:12')).toEqual([etcd, etcd, pinned, pinned]);
  });

  it('labels every object', () => {
    for (const { kind, metadata } of render(...EVERYTHING)) {
      if (kind === 'CustomResourceDefinition') continue;
      expect(metadata.labels, `${kind} ${metadata.name}`).toMatchObject({
        'app.kubernetes.io/name': 'flyball',
        'app.kubernetes.io/instance': 'limits',
      });
    }
  });

  it('sets the release namespace on namespaced objects only', () => {
    const clusterWide = /^(ClusterRole|CustomResourceDefinition|MutatingWebhook|Validating)/;
    for (const { kind, metadata } of render(...EVERYTHING)) {
      const namespace = clusterWide.test(kind) ? undefined : 'governance';
      expect(metadata.namespace, `${kind} ${metadata.name}`).toBe(namespace);
    }
  });

  it('supports a custom webhook port, which the Service and NetworkPolicy reference by name', () => {
    const manifests = render('webhook.port=10250', 'networkPolicy.enabled=true');
    const { spec } = find(manifests, 'Deployment', 'limits').spec.template;
    expect(spec.containers[0].env).toContainEqual({ name: 'FLYBALL_WEBHOOK', value: '*:10250' });
    expect(spec.containers[0].ports).toContainEqual({ name: 'webhook', containerPort: 10_250 });
    expect(spec.securityContext).toBeUndefined();
    const served = { name: 'webhook', port: 443, targetPort: 'webhook' };
    expect(find(manifests, 'Service', 'limits').spec.ports).toContainEqual(served);
    const opened = { ports: [{ port: 'webhook' }] };
    expect(find(manifests, 'NetworkPolicy', 'limits').spec.ingress).toContainEqual(opened);
  });

  it('uses the default webhook port when the values omit it', () => {
    const operator = find(render('webhook.port=null'), 'Deployment', 'limits');
    expect(operator).toEqual(find(render(), 'Deployment', 'limits'));
    const { name, containerPort } = operator.spec.template.spec.containers[0].ports[2];
    expect([name, `*:${containerPort}`]).toEqual(['webhook', OPERATOR_SETTINGS.webhook.default]);
  });

  // Selectors are immutable in Kubernetes, so changing them would break upgrades.
  it('uses selector labels that are stable across versions and values', () => {
    for (const [kind, name, component] of [
      ['Deployment', 'limits', 'operator'],
      ['StatefulSet', 'limits-etcd', 'etcd'],
    ] as const) {
      const { spec } = find(render(...EVERYTHING, 'podLabels.team=a'), kind, name);
      const selector = {
        'app.kubernetes.io/name': 'flyball',
        'app.kubernetes.io/instance': 'limits',
        'app.kubernetes.io/component': component,
      };
      expect(spec.selector).toEqual({ matchLabels: selector });
      expect(spec.template.metadata.labels).toMatchObject({ ...selector, team: 'a' });
    }
  });

  it('grants the control plane exactly the permissions that it requires', () => {
    for (const [values, ownEtcd] of [
      [[], 'limits-etcd'],
      [['etcd.endpoints[0]=https://etcd.example'], undefined],
    ] as const) {
      const manifests = render(...values);
      const { cluster, own } = rightsOf({ service: 'limits', ownEtcd });
      expect(readRights(find(manifests, 'ClusterRole', 'limits'))).toEqual(cluster);
      expect(readRights(find(manifests, 'Role', 'limits'))).toEqual(own);
    }
  });

  it('lets users read the policies that they can edit, as kubectl apply requires', () => {
    const [rule] = find(render(), 'ClusterRole', 'limits-edit').rules;
    expect(rule.verbs).toEqual(expect.arrayContaining(['get', 'list', 'watch', 'create', 'patch', 'delete']));
  });

  it('does not restart etcd for changes that only affect the control plane', () => {
    const etcdOf = (...values: string[]): unknown => podsOf(render(...values)).get('limits-etcd');
    expect(etcdOf('image.tag=v2', 'replicas=3', 'resources.limits.memory=1Gi')).toEqual(etcdOf());
  });

  it('replaces the etcd pod on upgrade only if its data is persistent', () => {
    const strategyOf = (...values: string[]): unknown =>
      find(render(...values), 'StatefulSet', 'limits-etcd').spec.updateStrategy?.rollingUpdate.partition;
    expect([strategyOf(), strategyOf('etcd.persistence.enabled=false')]).toEqual([undefined, 1]);
  });

  it('applies a configured CPU limit to sidecars and the test pod', () => {
    const limitsOf = (...values: string[]): readonly unknown[] => {
      const pods = podsOf(render(...values));
      const env = pods.get('limits')?.spec.containers[0]?.env as { name: string; value: string }[];
      const resources = pods.get('limits-test')?.spec.containers[0]?.resources;
      return [env.find(({ name }) => name === 'FLYBALL_SIDECAR_CPU_LIMIT')?.value, resources];
    };
    const [requests, limits] = [{ memory: '128Mi' }, { memory: '512Mi' }];
    expect(limitsOf()).toEqual(['', { requests: { ...requests, cpu: '50m' }, limits }]);
    expect(limitsOf('sidecar.cpuLimit=1')).toEqual(['1', { requests, limits: { ...limits, cpu: '1' } }]);
  });

  it('points injected sidecars at the OTLP collector and allows operator egress to the collector', () => {
    const exportedBy = (...values: string[]) => {
      const env = podsOf(render(...values)).get('limits')?.spec.containers[0]?.env as {
        name: string;
        value: string;
      }[];
      const read = readSettings(INJECTION_SETTINGS, {
        flag: new Map(),
        env: new Map(env.map(({ name, value }) => [name, value])),
      });
      if (read.kind === 'invalid') throw new Error(read.problems.join('\n'));
      const sidecar = sidecarContainer(toInjectionSettings(read.settings, []), sidecarVolumes([]), []);
      const given = new Map(sidecar.env.map(({ name, value }) => [name, value]));
      return readSettings(OTLP_SETTINGS, { flag: new Map(), env: given });
    };
    const endpoint = 'otlp.endpoint=http://collector.monitoring:4318';
    expect(exportedBy()).toMatchObject({ settings: { otlpEndpoint: undefined } });
    expect(exportedBy(endpoint, 'otlp.traceRatio=0')).toMatchObject({
      settings: { otlpSignals: 'all', traceRatio: 0 },
    });
    expect(exportedBy(endpoint, 'otlp.signals=traces', 'otlp.traceRatio=0.05')).toMatchObject({
      settings: {
        otlpEndpoint: new URL('http://collector.monitoring:4318'),
        otlpSignals: 'traces',
        traceRatio: 0.05,
      },
    });
    const { egress } = find(render(endpoint, 'networkPolicy.enabled=true'), 'NetworkPolicy', 'limits').spec;
    expect(egress).toContainEqual({ ports: [{ port: 4318 }] });
  });

  it.each(['10.0.0.5', 'fd00::5'])('advertises the pod IP %s and listens on all interfaces', (address) => {
    const env = podsOf(render()).get('limits')?.spec.containers[0]?.env as { name: string; value?: string }[];
    const given = env.map(({ name, value = '' }) => [name, value.replace('$(POD_IP)', address)] as const);
    const read = readSettings(OPERATOR_SETTINGS, { flag: new Map(), env: new Map(given) });
    expect(read).toMatchObject({
      settings: {
        advertise: { host: address, port: 15_590 },
        listen: { host: '*', port: 15_590 },
        health: { host: '*', port: 15_592 },
        webhook: { host: '*', port: 15_594 },
      },
    });
  });

  it('connects to an existing etcd as configured', () => {
    const environmentOf = (...values: string[]): Readonly<Record<string, unknown>> => {
      const manifests = render('etcd.endpoints={https://a:2379,https://b:2379}', ...values);
      expect(manifests.filter(({ kind }) => kind === 'StatefulSet')).toEqual([]);
      const [container] = podsOf(manifests).get('limits')?.spec.containers ?? [];
      const env = container?.env as { name: string; value?: string; valueFrom?: unknown }[];
      const about = env.filter(({ name }) => name.startsWith('FLYBALL_ETCD') || name === 'FLYBALL_OWN_ETCD');
      return Object.fromEntries(about.map(({ name, value, valueFrom }) => [name, value ?? valueFrom]));
    };
    const etcd = { FLYBALL_ETCD: 'https://a:2379,https://b:2379' };
    const ca = { FLYBALL_ETCD_CA: '/etc/etcd/ca.crt' };
    expect(environmentOf()).toEqual(etcd);
    expect(environmentOf('etcd.prefix=/staging/')).toEqual({ ...etcd, FLYBALL_ETCD_PREFIX: '/staging/' });
    expect(() => environmentOf('etcd.prefix=/flyball/staging/')).toThrow('prefix');
    expect(environmentOf('etcd.tlsSecret=tls')).toEqual({
      ...etcd,
      ...ca,
      FLYBALL_ETCD_CERT: '/etc/etcd/tls.crt',
      FLYBALL_ETCD_KEY: '/etc/etcd/tls.key',
    });
    expect(environmentOf('etcd.tlsSecret=tls', 'etcd.userSecret=user')).toEqual({
      ...etcd,
      ...ca,
      FLYBALL_ETCD_USER: { secretKeyRef: { name: 'user', key: 'username' } },
      FLYBALL_ETCD_PASSWORD: { secretKeyRef: { name: 'user', key: 'password' } },
    });
  });

  it('allows the network traffic that its pods need', () => {
    const egressPortsOf = (name: string, ...values: string[]): unknown[] =>
      find(render('networkPolicy.enabled=true', ...values), 'NetworkPolicy', name)
        .spec.egress.flatMap(({ ports }: { ports: { port: number }[] }) => ports)
        .map(({ port }: { port: number }) => port);
    expect(egressPortsOf('limits')).toEqual([53, 53, 15592, 443, 6443, 2379]);
    const external = 'etcd.endpoints={https://10.0.0.1,http://b:12379}';
    expect(egressPortsOf('limits', external)).toEqual([53, 53, 15592, 443, 6443, 443, 12379]);
    expect(egressPortsOf('limits-etcd')).toEqual([53, 53, 2380, 2379]);
    expect(egressPortsOf('limits-test')).toEqual([53, 53, 15590]);
  });

  it.each([
    ['etcd.quota=4Gi', '--quota-backend-bytes=4294967296'],
    ['etcd.quota=512Mi,etcd.replicas=3', '--quota-backend-bytes=536870912'],
    ['webhook.clientCa=PEM', 'FLYBALL_WEBHOOK_CLIENT_CA'],
    ['webhook.injectWithoutEtcd=false', 'FLYBALL_INJECT_WITHOUT_ETCD'],
  ])('passes %s to its pods', (value, expected) => {
    expect(template('--set', value)).toContain(expected);
    expect(template()).not.toContain(expected.split('=')[0]);
  });

  it('survives the loss of a node with values-ha.yaml', () => {
    const text = template('--values', VALUES_HA);
    expect(text.match(/^kind: PodDisruptionBudget$/gm)).toHaveLength(2);
    expect(text.match(/whenUnsatisfiable: DoNotSchedule/g)).toHaveLength(PODS.length);
    const { webhooks } = find(parse(text), 'MutatingWebhookConfiguration', 'limits');
    expect(webhooks.slice(0, 2)).toMatchObject([{ failurePolicy: 'Fail' }, { failurePolicy: 'Fail' }]);
    expect(text).not.toContain('system:authenticated');
    expect(text).toContain('limits-etcd-2=https://limits-etcd-2.limits-etcd.governance.svc:2380');
  });

  it.each([
    [
      'FlyballShardsWithoutOwner',
      `${SHARDS} - (sum(flyball_control_shards{state="serving",control_plane!="hub"}) or vector(0)) > 0`,
    ],
    ['FlyballSidecarsWithoutOwner', 'flyball_ownerless_limits'],
  ])('defines the %s alert for the loss of a shard owner', (alert, expr) => {
    const rule = render('monitoring.alerts=true').find(({ kind }) => kind === 'PrometheusRule');
    const rules = expect.arrayContaining([
      expect.objectContaining({ alert, expr: expect.stringContaining(expr) }),
    ]);
    expect(rule?.spec).toMatchObject({ groups: [{ rules }, { name: 'flyball-creep' }] });
  });

  it('passes notice receivers in a Secret, allows egress to them, and links alerts to the runbook', () => {
    const manifests = render(
      ...EVERYTHING,
      'notices.secret=hooks',
      'notices.runbookUrl=https://wiki.example.com/f',
    );
    const { env } = find(manifests, 'Deployment', 'limits').spec.template.spec.containers[0];
    const { noticeSlack, noticeAlertmanager, noticeKeys, noticeRunbook } = NOTICE_SETTINGS;
    const from = (key: string) => ({ secretKeyRef: { name: 'hooks', key, optional: true } });
    expect(env).toEqual(
      expect.arrayContaining([
        { name: noticeSlack.env, valueFrom: from('slack') },
        { name: noticeAlertmanager.env, valueFrom: from('alertmanager') },
        { name: noticeKeys.env, valueFrom: from('keys') },
        { name: noticeRunbook.env, value: 'https://wiki.example.com/f' },
      ]),
    );
    expect(find(manifests, 'NetworkPolicy', 'limits').spec.egress).toContainEqual({
      ports: [{ port: 9093 }],
    });
    expect(find(manifests, 'PrometheusRule', 'limits').spec.groups[0].rules[0].annotations.runbook_url).toBe(
      'https://wiki.example.com/f#flyballwithoutetcd',
    );
  });

  it('queries only metrics that exist', () => {
    const page = readFileSync(new URL('../../docs/reference/metrics.md', import.meta.url), 'utf8');
    const known = [...page.matchAll(/^\| `(flyball_\w+)`/gm)].map(([, name]) => name);
    const files = ['alerts.yaml', 'dashboard.json'].map((name) =>
      readFileSync(new URL(`../../helm/flyball/${name}`, import.meta.url), 'utf8'),
    );
    const used = new Set(
      files
        .join()
        .match(/(?<![\w:])flyball_\w+/g)
        ?.map((name) => name.replace(/_bucket$/, '')),
    );
    expect(used.size).toBeGreaterThan(10);
    expect([...used].filter((name) => !known.includes(name))).toEqual([]);
  });

  it.each([
    ['image.tagg=1', "at '/image': additional properties 'tagg' not allowed"],
    ['replicas=0', "at '/replicas': minimum"],
    ['webhook.port=15590', 'webhook.port: 15590 is already used by the control plane'],
    ['etcd.replicas=2', "at '/etcd/replicas': value must be one of"],
    ['sidecar.memory=128MB', "at '/sidecar/memory'"],
    ['sidecar.cpuLimit=1core', "at '/sidecar/cpuLimit'"],
    ['tolerations[0].efect=NoSchedule', "additional properties 'efect' not allowed"],
  ])('rejects %s', (value, problem) => {
    expect(() => render(value)).toThrow(problem);
  });
});

it.each([
  [[], ['system:authenticated']],
  [['--api-versions', 'networking.gke.io/v1'], []],
  [['--api-versions', 'networking.gke.io/v1', '--set', 'adminRequests.groups={staff}'], ['staff']],
])('with %j, admin requests are open to the groups %j', (flags, groups) => {
  const { subjects = [] } = find(parse(template(...flags)), 'ClusterRoleBinding', 'limits-admin-requests');
  expect(subjects).toMatchObject(groups.map((name) => ({ name })));
});
