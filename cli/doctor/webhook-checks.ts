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
        problem: 'it is not there, so no pod gets a sidecar',
        fix: helmUpgrade(operator),
      })),
};

const unreachable: Check = {
  name: 'webhook-unreachable',
  title:
    'The Service of the webhook leads to no ready operator: new pods start without a sidecar, or not at all.',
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
      const operator = operatorsOf(cluster).find(({ metadata }) => metadata.namespace === namespace);
      return [
        {
          where: `mutatingwebhookconfiguration ${configuration.metadata.name}`,
          problem: `the Service ${namespace}/${name} that it calls has no ready endpoint`,
          ...(operator === undefined
            ? {
                note: 'it is left from an installation that is gone',
                fix: `kubectl delete mutatingwebhookconfiguration ${configuration.metadata.name}`,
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
          problem: `the caBundle of its webhook does not match its certificate (${certificate.distrust})`,
          note: 'an operator writes the caBundle when it starts',
          fix: `kubectl delete pod ${nameOf(pod)}`,
        },
      ];
    }),
};

const ending: Check = {
  name: 'certificate-ends',
  title: 'The certificate of an operator expires within a day, or has expired: it could not be renewed.',
  severity: 'mistake',
  find: ({ replicas, wallMs }) =>
    replicas.flatMap(({ pod, certificate }) => {
      if (certificate === undefined || certificate.endsMs - wallMs > MIN_LEFT_MS) return [];
      return [
        {
          where: `pod ${pod}`,
          problem: `its certificate ends at ${new Date(certificate.endsMs).toISOString()}, and was not renewed`,
          note: 'an operator makes a new one when it starts; read first in its log why it did not',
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
        problem:
          'its failurePolicy is Ignore, so a pod that is created while no operator responds runs without limits',
        note: 'with Fail, such a pod is not created, and its controller retries',
        fix: helmUpgrade(operator, 'webhook.failurePolicy=Fail'),
      })),
};

export const WEBHOOK_CHECKS: readonly Check[] = [missing, unreachable, distrusted, ending, failsOpen];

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
