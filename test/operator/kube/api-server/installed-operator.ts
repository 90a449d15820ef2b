// An operator on a real API server, with the CRDs, the roles and the admin webhook of the chart.

import { mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePorts } from '../../../../examples/processes/free-port.ts';
import { ADMIN_REQUEST } from '../../../../operator/kube/admin/admin-request.ts';
import { type OperatorParts, startOperator } from '../../../../operator/kube/start-operator.ts';
import { find, render } from '../../../chart/chart.ts';
import type { Folder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { injectionSettings } from '../../inject/settings.ts';
import type { Etcd } from '../../store/etcd.ts';
import { type ApiServer, untilCrdsEstablished } from './api-server.ts';

export const REQUESTS = '/apis/flyball.dev/v1alpha1/adminrequests';

const HOST = '127.0.0.1';
const RBAC = 'rbac.authorization.k8s.io';
const OF_CHART = /^(?:CustomResourceDefinition|ServiceAccount|(?:Cluster)?Role(?:Binding)?)$/;

export const objectOf = (kind: string, name: string, namespace?: string, fields = {}): object => ({
  apiVersion: kind.includes('Role') ? `${RBAC}/v1` : 'v1',
  kind,
  metadata: { name, namespace },
  ...fields,
});

/** Binds a ClusterRole in one namespace, or in all of them. */
export const bound = (role: string, namespace: string | undefined, ...subjects: readonly object[]): object =>
  objectOf(namespace ? 'RoleBinding' : 'ClusterRoleBinding', role, namespace, {
    subjects,
    roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: role },
  });

export const requestOf = (name: string, path = '/v1/stops') => ({
  ...ADMIN_REQUEST,
  metadata: { name },
  spec: { path },
});

/** Requests a token for a service account. */
export async function requestToken(
  server: ApiServer,
  namespace: string,
  name: string,
  spec = {},
): Promise<string> {
  const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${name}/token`;
  return String(mapOf((await server.call({ method: 'POST', path, body: { spec } })).body.status).token);
}

type Installation = {
  readonly server: ApiServer;
  readonly etcd: Etcd;
  readonly folder: Folder;
  /** More objects to create. The last role binding must let the user `maria` update the policies of `team-a`. */
  readonly objects: readonly object[];
  readonly settings?: Partial<OperatorParts['settings']>;
};

/** Creates the namespaces `governance`, `team-a` and `team-b`, and resolves once the operator serves admin requests. */
export async function installOperator({ server, etcd, folder, objects, settings }: Installation) {
  const [webhook = 0, healthPort = 0] = await findFreePorts(2);
  const chart = render('etcd.endpoints[0]=https://etcd.example');
  const validating = find(chart, 'ValidatingWebhookConfiguration', 'limits');
  const webhookUrl = `https://${HOST}:${webhook}${validating.webhooks[0].clientConfig.service.path}`;
  const items = [
    ...['governance', 'team-a', 'team-b'].map((name) => objectOf('Namespace', name)),
    ...chart.filter(({ kind }) => OF_CHART.test(kind)),
    ...objects,
    { ...validating, webhooks: [{ ...validating.webhooks[0], clientConfig: { url: webhookUrl } }] },
  ];
  folder.write('all.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  server.kubectl('create', '-f', folder.pathOf('all.json'));
  await untilCrdsEstablished(server);
  await untilRolesApply(server);
  folder.write('operator-token', await requestToken(server, 'governance', 'limits'));
  const at = (port: number) => ({ host: HOST, port });
  const operator = await startOperator({
    clock: testClock(),
    settings: {
      name: 'operator-1',
      namespace: 'governance',
      service: 'limits',
      ownEtcd: undefined,
      injectWithoutEtcd: true,
      fences: new Map(),
      listen: at(0),
      advertise: at(0),
      health: at(healthPort),
      webhook: at(webhook),
      kubeApi: new URL(server.url),
      kubeCa: server.caFile,
      kubeToken: folder.pathOf('operator-token'),
      ...settings,
    },
    injection: injectionSettings(),
    etcd: { urls: [etcd.url] },
    log: SILENT,
  });
  await until(async () => (await fetch(`http://${HOST}:${healthPort}/readyz`)).ok, Boolean);
  const body = requestOf(`stops-${'0'.repeat(32)}`);
  await until(
    () => server.call({ method: 'POST', path: `${REQUESTS}?dryRun=All`, body }),
    ({ status }) => status === 201,
  );
  return { operator, healthPort, webhookUrl };
}

/** Role bindings take a moment to apply, and do so in creation order. */
async function untilRolesApply(server: ApiServer): Promise<void> {
  const resourceAttributes = { group: 'flyball.dev', resource: 'ratelimitpolicies', verb: 'update' };
  const spec = { user: 'maria', resourceAttributes: { ...resourceAttributes, namespace: 'team-a' } };
  const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews';
  await until(
    () => server.call({ method: 'POST', path, body: { spec } }),
    ({ body }) => mapOf(body.status).allowed === true,
  );
}
