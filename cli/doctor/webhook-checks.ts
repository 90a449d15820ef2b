// Checks that the API server can reach the webhook and accepts its certificate.

import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import { helmUpgrade, isOurs, operatorsOf, variableOf } from './components.ts';
import type { WebhookConfiguration, WorkloadResource } from './resources.ts';

/** Operators renew their certificates more than a day before they expire. */
const MIN_LEFT_MS = 86_400_000;

/** The webhooks that inject sidecars. */
const POD_WEBHOOKS = ['namespaces.flyball.dev', 'pods.flyball.dev'];

const missing: Check = {
  name: 'webhook-missing',
  title: 'The webhook configuration is missing: no new pod gets a sidecar.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsOf(cluster)
      .filter((operator) => configurationOf(cluster, operator) === undefined)
      .map((operator) => ({
        where: `mutatingwebhookconfiguration ${serviceOf(operator)}`,
        problem: 'the webhook configuration is missing, so new pods get no sidecar',
        fix: helmUpgrade(operator),
      })),
};

const unreachable: Check = {
  name: 'webhook-unreachable',
  title: "The webhook's Service has no ready operator: new pods start without a sidecar, or not at all.",
  severity: 'mistake',
  find: (cluster) =>
    cluster.webhookConfigurations.flatMap((configuration): CheckFinding[] => {
      const service = configuration.webhooks?.[0]?.clientConfig.service;
      if (!isOurs(configuration) || service === undefined) return [];
      const { namespace, name } = service;
      const slices = cluster.endpointSlices.filter(
        ({ metadata }) =>
          metadata.namespace === namespace && metadata.labels?.['kubernetes.io/service-name'] === name,
      );
      const isReached = slices.some(({ endpoints }) =>
        endpoints?.some(({ conditions }) => conditions?.ready !== false),
      );
      if (isReached) return [];
      const release = configuration.metadata.name;
      const operator = operatorsOf(cluster).find(({ metadata }) => metadata.namespace === namespace);
      return [
        {
          where: `mutatingwebhookconfiguration ${release}`,
          problem: `the webhook's Service ${namespace}/${name} has no ready endpoints`,
          ...(operator === undefined
            ? {
                note: 'the webhook is left over from a removed installation',
                fix: `kubectl delete --ignore-not-found mutatingwebhookconfiguration/${release} validatingadmissionpolicybinding/${release}-missing-sidecar`,
              }
            : { note: 'helm restores the Service and its selector', fix: helmUpgrade(operator) }),
        },
      ];
    }),
};

const distrusted: Check = {
  name: 'webhook-distrusted',
  title:
    'The caBundle of the webhook does not match the certificate of an operator: the API server rejects the connection, and pods get no sidecar.',
  severity: 'mistake',
  find: ({ replicas }) =>
    replicas.flatMap(({ pod, certificate }) => {
      if (certificate?.distrust === undefined) return [];
      return [
        {
          where: `pod ${pod}`,
          problem: `the webhook's caBundle does not match the operator's certificate (${certificate.distrust})`,
          note: 'an operator writes the caBundle when it starts',
          fix: `kubectl delete pod ${nameOf(pod)}`,
        },
      ];
    }),
};

const certificateExpiring: Check = {
  name: 'certificate-ends',
  title: 'The certificate of an operator expires within a day, or has expired: it could not be renewed.',
  severity: 'mistake',
  find: ({ replicas, wallMs }) =>
    replicas.flatMap(({ pod, certificate }) => {
      if (certificate === undefined || certificate.endsMs - wallMs > MIN_LEFT_MS) return [];
      return [
        {
          where: `pod ${pod}`,
          problem: `the certificate is valid only until ${new Date(certificate.endsMs).toISOString()}, and has not been renewed`,
          note: 'an operator issues a new certificate at startup; first check its logs for why renewal failed',
          fix: `kubectl delete pod ${nameOf(pod)}`,
        },
      ];
    }),
};

const failsOpen: Check = {
  name: 'webhook-fails-open',
  title:
    'The webhook has `failurePolicy: Ignore`: a pod starts without a sidecar whenever no operator responds.',
  severity: 'risk',
  find: (cluster) =>
    operatorsOf(cluster)
      .filter((operator) =>
        configurationOf(cluster, operator)?.webhooks?.some(
          ({ name, failurePolicy }) => POD_WEBHOOKS.includes(name) && failurePolicy === 'Ignore',
        ),
      )
      .map((operator) => ({
        where: `mutatingwebhookconfiguration ${serviceOf(operator)}`,
        problem: 'failurePolicy is Ignore, so pods created while no operator responds run without limits',
        note: 'with Fail, such a pod is not created, and its controller retries',
        fix: helmUpgrade(operator, 'webhook.failurePolicy=Fail'),
      })),
};

export const WEBHOOK_CHECKS: readonly Check[] = [
  missing,
  unreachable,
  distrusted,
  certificateExpiring,
  failsOpen,
];

/** The Service of an operator has the same name as its webhook configuration. */
function serviceOf(operator: WorkloadResource): string {
  return variableOf(operator, 'FLYBALL_SERVICE') ?? operator.metadata.name;
}

export function configurationOf(
  { webhookConfigurations }: Pick<ClusterSnapshot, 'webhookConfigurations'>,
  operator: WorkloadResource,
): WebhookConfiguration | undefined {
  return webhookConfigurations.find(({ metadata }) => metadata.name === serviceOf(operator));
}

/** Converts NAMESPACE/NAME to kubectl arguments. */
function nameOf(pod: string): string {
  const [namespace, name] = pod.split('/');
  return `${name} -n ${namespace}`;
}
