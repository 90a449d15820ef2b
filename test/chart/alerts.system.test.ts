// Uses promtool to check that each alert fires only for its own cause.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { NOTICE_KINDS } from '../../core/notices/notice.ts';
import { GROUPS, playRules } from './alert-rules.ts';

const SILENCE = 'flyball_control_store_silence_seconds';
const SERVING = 'flyball_control_shards{state="serving"}';
const OWNERLESS = 'flyball_ownerless_limits{instance="a"}';
const DENIED = 'flyball_decisions_total{namespace="team",outcome="deny",class="UNAVAILABLE"}';
const UNREADY = 'flyball_operator_unready_policies{policy="team/a",reason="PodsNotInjected"}';
const PAST = 'flyball_past_sidecar{namespace="team",upstream="openai",certainty="sure"}';
const BUDGET = 'flyball_budget_used_ratio{policy="team/a",limit="day"}';
const FAILED = 'flyball_notices_total{receiver="slack",outcome="failed"}';
const BEHIND = 'flyball_control_sidecars{policies="older"}';
const SCRAPED = 'flyball_control_replicas{state="connected"}';
const FAILED_OPEN = 'apiserver_admission_webhook_fail_open_count{name="namespaces.flyball.dev"}';
const ADMISSION = { FlyballAdmissionFailing: ['The Flyball admission webhook is failing'] } as const;
const UNSAVED = 'flyball_control_use_writes_total{outcome="failed"}';
const ETCD = 'etcd_mvcc_db_total_size_in_bytes{pod="flyball-etcd-0"}';
const STORE_USED = 'flyball_control_store_used_ratio{pod="flyball-a"}';
const HUB_OUTAGE = 'flyball_control_hub_outage_seconds';
const OVERLOADED = 'flyball_control_overloaded';
const backup = (outcome: string) => `flyball_control_last_backup_timestamp_seconds{outcome="${outcome}"}`;
const DAY_S = 86_400;

function certificate(name: string, lifetimeDays: number, remainingDays: number): Record<string, string> {
  return {
    [`flyball_control_certificate_lifetime_seconds{certificate="${name}"}`]: `${lifetimeDays * DAY_S}x40`,
    [`flyball_control_certificate_remaining_seconds{certificate="${name}"}`]: `${remainingDays * DAY_S}x40`,
  };
}

/** One sample per minute for 40 minutes. */
const WELL: Record<string, string> = {
  [SILENCE]: '0x40',
  [SERVING]: '64x40',
  flyball_control_publisher: '1x40',
  [HUB_OUTAGE]: '0x40',
  [OVERLOADED]: '0x40',
  // Certificates just before their renewal, and a long-lived CA in its last year.
  ...certificate('server', 7, 2.25),
  ...certificate('etcd-server', 90, 29),
  ...certificate('etcd-ca', 3_650, 31),
  [BUDGET]: '0.89x40',
  [ETCD]: '79x40',
  [STORE_USED]: '0.79x40',
  'etcd_server_quota_backend_bytes{pod="flyball-etcd-0"}': '100x40',
  'flyball_decisions_total{namespace="team",outcome="deny",class="THROTTLED"}': '0+9x40',
  [SCRAPED]: '2x40',
  'flyball_control_sidecars{policies="newest"}': '3x40',
  'apiserver_admission_webhook_fail_open_count{name="other.example.com"}': '0+1x40',
  'apiserver_admission_webhook_rejection_count{name="pods.flyball.dev",error_type="no_error"}': '0+1x40',
};

const ONCE = '0x5 9x35';
const GONE = '_x5';
const webhook = (receiver: string) =>
  ({
    FlyballWebhookFailing: [`Flyball cannot deliver messages to the receiver for ${receiver}`, { receiver }],
  }) as const;

type Fired = Record<string, readonly [summary: string, labels?: Record<string, string>]>;

const CASES: readonly (readonly [name: string, series: Record<string, string>, fired: Fired])[] = [
  ['all is well', {}, {}],
  [
    'a takeover, a rollout and one failed attempt',
    {
      [SERVING]: '64x5 32 64x34',
      [SILENCE]: '0x5 40 0x34',
      [OWNERLESS]: '_x5 1 stale',
      [UNREADY]: '1x5 stale',
      [DENIED]: ONCE,
      [FAILED]: ONCE,
      [UNSAVED]: ONCE,
      [HUB_OUTAGE]: '0x5 25 0x34',
      [OVERLOADED]: '0x5 1 1 0x33',
      [BEHIND]: '3x2 0x38',
    },
    {},
  ],
  [
    'everything is gone',
    Object.fromEntries(Object.keys(WELL).map((name) => [name, GONE])),
    {
      FlyballShardsWithoutOwner: ['64 of the 64 shared limit shards have no owner'],
      FlyballWithoutPublisher: ['No replica is publishing policies'],
    },
  ],
  [
    'the control plane is gone, and a hub in the same cluster is not',
    {
      [SERVING]: GONE,
      flyball_control_publisher: GONE,
      [SERVING.replace('}', ',control_plane="hub"}')]: '64x40',
      'flyball_control_publisher{control_plane="hub"}': '1x40',
    },
    {
      FlyballShardsWithoutOwner: ['64 of the 64 shared limit shards have no owner'],
      FlyballWithoutPublisher: ['No replica is publishing policies'],
    },
  ],
  [
    'the link to the hub is cut',
    { [HUB_OUTAGE]: '0+60x40' },
    { FlyballHubUnreachable: ['This cluster cannot lease budgets from its hub'] },
  ],
  [
    'an operator has not renewed its certificate',
    certificate('server', 7, 1.5),
    {
      FlyballCertificateExpiring: [
        'The Flyball certificate server expires in 1d 12h 0m 0s',
        { certificate: 'server' },
      ],
    },
  ],
  [
    'the certificate for the hub expires within a month',
    certificate('hub-client', 365, 29),
    {
      FlyballCertificateExpiring: [
        'The Flyball certificate hub-client expires in 29d 0h 0m 0s',
        { certificate: 'hub-client' },
      ],
    },
  ],
  [
    'etcd is away',
    { [SILENCE]: '0+60x40' },
    { FlyballWithoutEtcd: ['The Flyball control plane cannot reach etcd'] },
  ],
  [
    'a sidecar is cut off',
    { [OWNERLESS]: '1x40' },
    { FlyballSidecarsWithoutOwner: ['1 sidecars cannot reach the owner of a shared limit'] },
  ],
  [
    'agents are denied',
    { [DENIED]: '0+1x40' },
    {
      FlyballAgentsDenied: [
        'Calls from agents in team are being denied because their limits cannot be checked',
        { namespace: 'team' },
      ],
    },
  ],
  [
    'pods have no sidecar',
    { [UNREADY]: '1x40' },
    {
      FlyballPolicyNotEnforced: [
        'The policy team/a is not enforced: PodsNotInjected',
        { policy: 'team/a', reason: 'PodsNotInjected' },
      ],
    },
  ],
  ['a pod connects to an address that other sites share', { [PAST.replace('sure', 'hint')]: '1x40' }, {}],
  [
    'a pod has called past its sidecar once',
    { [PAST]: '_x20 1x9 stale' },
    {
      FlyballCallsPastSidecar: [
        '1 pods in team bypass their sidecar to call openai',
        { namespace: 'team', upstream: 'openai' },
      ],
    },
  ],
  [
    "a provider rejects a gateway's key",
    { 'flyball_upstream_failures_total{namespace="team",upstream="openai",reason="key_rejected"}': '0+1x40' },
    {
      FlyballGatewayKeyRejected: [
        'openai rejects the API key of the gateway in team',
        { namespace: 'team', upstream: 'openai' },
      ],
    },
  ],
  [
    'a table has been full once',
    { 'flyball_table_full_total{namespace="team",table="keys"}': '_x20 1x20' },
    { FlyballTableFull: ['Flyball in team has no room for more keys', { namespace: 'team', table: 'keys' }] },
  ],
  [
    'a budget is nearly spent',
    { [BUDGET]: '0.9x40' },
    {
      FlyballBudgetNearlySpent: ['90% of the budget team/a/day is spent', { policy: 'team/a', limit: 'day' }],
    },
  ],
  [
    'nobody decides two approval requests',
    { 'flyball_control_open_approvals{pod="a"}': '2x40', 'flyball_control_open_approvals{pod="b"}': '2x40' },
    { FlyballApprovalsOpen: ['2 approval requests have no verdict'] },
  ],
  ['Slack is down', { [FAILED]: '0+1x40' }, webhook('slack')],
  ['one notice is dropped', { [FAILED.replace('failed', 'dropped')]: ONCE }, webhook('slack')],
  [
    'approvals fail',
    { 'flyball_control_approval_webhooks_total{outcome="failed"}': '0+1x40' },
    webhook('approvals'),
  ],
  ['tasks fail', { 'flyball_task_webhooks_total{outcome="failed"}': '0+1x40' }, webhook('tasks')],
  [
    'sidecars are behind',
    { [BEHIND]: '3x40', [BEHIND.replace('}', ',pod="second"}')]: '3x40' },
    { FlyballSidecarsBehind: ['3 sidecars are not enforcing the latest policies'] },
  ],
  ['the API server reaches no operator', { [FAILED_OPEN]: '0+1x40' }, ADMISSION],
  ['one pod starts without being looked at', { [FAILED_OPEN]: '_x20 1x20' }, ADMISSION],
  [
    'pods are not created because no operator answers',
    {
      'apiserver_admission_webhook_rejection_count{name="pods.flyball.dev",error_type="calling_webhook_error"}':
        '0+1x40',
    },
    ADMISSION,
  ],
  [
    'operators fail to answer',
    { 'controller_runtime_webhook_requests_total{webhook="/pods",code="503"}': '0+1x40' },
    ADMISSION,
  ],
  [
    'the series of all sidecars are gone',
    { [SCRAPED]: GONE },
    { FlyballSidecarsNotScraped: ['Sidecars are running, but Prometheus is not scraping any of them'] },
  ],
  [
    'a replica is overloaded, and misses every other scrape',
    { [OVERLOADED]: '1 stale '.repeat(20).trim() },
    { FlyballOverloaded: ['1 replicas of the Flyball control plane are overloaded'] },
  ],
  [
    'a backup fails, and its retry succeeds',
    { [backup('failed')]: '0x5 300x35', [backup('saved')]: '1x7 420x33' },
    {},
  ],
  [
    'a backup fails',
    { [backup('failed')]: '0x5 300x35', [backup('saved')]: '1x40' },
    { FlyballBackupFailed: ['The last scheduled backup of Flyball failed'] },
  ],
  ['writes fail', { [UNSAVED]: '0+1x40' }, { FlyballUseNotSaved: ['Flyball cannot save budget usage'] }],
  [
    'etcd fills up',
    { [ETCD]: '81x40', [STORE_USED]: '0.81x40' },
    {
      FlyballEtcdNearlyFull: [
        'The etcd member flyball-etcd-0 has used 81% of its storage quota',
        { pod: 'flyball-etcd-0' },
      ],
    },
  ],
  [
    'an etcd that is not scraped fills up within minutes',
    { [ETCD]: GONE, [STORE_USED]: '0.1x22 0.85x18' },
    { FlyballEtcdNearlyFull: ['etcd has used 85% of its storage quota'] },
  ],
];

const RULES = GROUPS.flatMap(({ rules }) => rules).filter(({ alert }) => alert !== undefined);

function toTest([name, series, fired]: (typeof CASES)[number]): object {
  return {
    name,
    interval: '1m',
    input_series: Object.entries({ ...WELL, ...series }).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      {
        expr: 'group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[40m]))',
        eval_time: '40m',
        exp_samples: Object.keys(fired).map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
      },
    ],
    alert_rule_test: Object.entries(fired).map(([alertname, [summary, labels]]) => {
      const rule = RULES.find(({ alert }) => alert === alertname);
      const alert = {
        exp_labels: { ...rule?.labels, ...labels },
        exp_annotations: { ...rule?.annotations, summary },
      };
      return { alertname, eval_time: '25m', exp_alerts: [alert] };
    }),
  };
}

it('each alert fires on its condition, describes the cause, and ignores transient problems', async () => {
  expect(await playRules('flyball', '1m', CASES.map(toTest))).toContain('SUCCESS');
  const played = new Set([
    ...CASES.flatMap(([, , fired]) => Object.keys(fired)),
    'FlyballUseCreeps',
    'FlyballBackupMissing',
  ]);
  expect(played).toEqual(new Set(RULES.map(({ alert }) => alert)));
});

it('a backup counts as missing if there has never been one, or none for more than a day', async () => {
  const timesByHour: readonly (readonly [name: string, saved: string, isMissing: boolean])[] = [
    ['never', '0x48', true],
    ['once', '3600x48', true],
    ['daily', `3600x24 ${3_600 + DAY_S}x24`, false],
  ];
  const expr =
    'group by (alertname) (count_over_time(ALERTS{alertname="FlyballBackupMissing",alertstate="firing"}[2d]))';
  const tests = timesByHour.map(([name, values, isMissing]) => ({
    name,
    interval: '1h',
    input_series: [{ series: backup('saved'), values }],
    promql_expr_test: [
      {
        expr,
        eval_time: '48h',
        exp_samples: isMissing ? [{ labels: '{alertname="FlyballBackupMissing"}', value: 1 }] : [],
      },
    ],
  }));
  expect(await playRules('flyball', '1h', tests)).toContain('SUCCESS');
});

it('every alert and notice has a runbook section', () => {
  const page = readFileSync(new URL('../../docs/help/runbook.md', import.meta.url), 'utf8');
  const sections = [...page.matchAll(/^### (Flyball\w+)$/gm)].map(([, name]) => name);
  expect(sections.sort()).toEqual([...RULES.map(({ alert }) => alert), ...Object.keys(NOTICE_KINDS)].sort());
  expect(RULES.map(({ annotations }) => annotations?.runbook_url)).toEqual(
    RULES.map(({ alert }) => `docs/help/runbook.md#${alert?.toLowerCase()}`),
  );
});
