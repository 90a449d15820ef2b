// The RBAC permissions of an operator. The chart grants exactly these, and an operator checks them at startup.

import type { V1ResourceAttributes, V1SelfSubjectAccessReview } from '@kubernetes/client-node';
import { mapOf } from '../../core/common/plain-value.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { CA_CONFIG_MAP } from '../inject/sidecar-container.ts';
import { ADMIN_REQUEST_PLURAL } from './admin/admin-request.ts';
import { uninstallHookOf } from './admission/uninstall-admission.ts';
import type { ApiClient } from './api/api-client.ts';
import { secretsOf } from './certificates/owner-reference.ts';
import type { OperatorSettings } from './operator-settings.ts';
import { POLICY_PLURALS } from './policies/policy-resource.ts';

/** An RBAC policy rule. */
export type Right = {
  readonly group: string;
  readonly resources: readonly string[];
  /** The `resourceNames` of the rule; undefined for all objects. */
  readonly names?: readonly string[];
  readonly verbs: readonly string[];
};

/** RBAC rules by scope. `cluster` rules apply cluster-wide, and `own` rules in the operator's namespace. */
export type Rights = { readonly cluster: readonly Right[]; readonly own: readonly Right[] };

type Installed = Pick<OperatorSettings, 'namespace' | 'service' | 'ownEtcd'>;

/** The permissions for these settings. Some clusters require `delete` on an object to set its owner references. */
export function rightsOf({ service, ownEtcd }: Omit<Installed, 'namespace'>): Rights {
  const policies = Object.values(POLICY_PLURALS);
  const read = ['get', 'list', 'watch'];
  return {
    cluster: [
      { group: 'flyball.dev', resources: policies, verbs: read },
      { group: 'flyball.dev', resources: policies.map((each) => `${each}/status`), verbs: ['patch'] },
      { group: '', resources: ['pods', 'namespaces'], verbs: read },
      { group: '', resources: ['limitranges', 'resourcequotas'], verbs: ['list', 'watch'] },
      { group: '', resources: ['nodes'], verbs: ['get'] },
      { group: 'networking.k8s.io', resources: ['networkpolicies'], verbs: ['list'] },
      { group: '', resources: ['configmaps'], verbs: ['create'] },
      { group: '', resources: ['configmaps'], names: [CA_CONFIG_MAP], verbs: ['patch', 'delete'] },
      { group: '', resources: ['events'], verbs: ['create'] },
      { group: 'authentication.k8s.io', resources: ['tokenreviews'], verbs: ['create'] },
      { group: 'authorization.k8s.io', resources: ['subjectaccessreviews'], verbs: ['create'] },
      { group: 'flyball.dev', resources: [ADMIN_REQUEST_PLURAL], verbs: ['get', 'list', 'delete'] },
      { group: 'flyball.dev', resources: [`${ADMIN_REQUEST_PLURAL}/status`], verbs: ['update'] },
      {
        group: 'admissionregistration.k8s.io',
        resources: ['validatingwebhookconfigurations'],
        names: [service],
        verbs: ['get', 'patch'],
      },
      {
        group: 'admissionregistration.k8s.io',
        resources: ['mutatingwebhookconfigurations'],
        names: [service],
        verbs: ['get', 'patch'],
      },
      { group: 'rbac.authorization.k8s.io', resources: ['clusterroles'], names: [service], verbs: ['get'] },
    ],
    own: [
      { group: '', resources: ['secrets'], verbs: ['create'] },
      {
        group: '',
        resources: ['secrets'],
        names: secretsOf({ ownEtcd }),
        verbs: ['get', 'update', 'patch', 'delete'],
      },
      { group: '', resources: ['configmaps'], names: [uninstallHookOf(service)], verbs: ['get'] },
    ],
  };
}

/**
 * Checks that the operator has all its permissions.
 *
 * @throws Problem (FORBIDDEN) that lists all missing permissions, or the API server's error.
 */
export async function checkRights(client: Pick<ApiClient, 'send'>, installed: Installed): Promise<void> {
  const { cluster, own } = rightsOf(installed);
  const wanted = [
    ...cluster.flatMap((right) => toQuestions(right)),
    ...own.flatMap((right) => toQuestions(right, installed.namespace)),
  ];
  const missing: string[] = [];
  for (const question of wanted) if (!(await isAllowed(client, question))) missing.push(describe(question));
  if (missing.length === 0) return;
  const message = `the service account may not ${missing.join(', ')}: the roles in helm/flyball grant these permissions`;
  throw new Problem('FORBIDDEN', message);
}

/** A single permission to check. */
type Question = Readonly<V1ResourceAttributes>;

function toQuestions({ group, resources, names, verbs }: Right, namespace?: string): Question[] {
  return resources.flatMap((path) => {
    const [resource = '', subresource] = path.split('/');
    const place = { group, resource, ...(subresource && { subresource }), ...(namespace && { namespace }) };
    return verbs.flatMap((verb) => names?.map((name) => ({ ...place, verb, name })) ?? { ...place, verb });
  });
}

async function isAllowed(client: Pick<ApiClient, 'send'>, question: Question): Promise<boolean> {
  const { status } = await client.send({
    method: 'POST',
    path: '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews',
    body: {
      apiVersion: 'authorization.k8s.io/v1',
      kind: 'SelfSubjectAccessReview',
      spec: { resourceAttributes: question },
    } satisfies V1SelfSubjectAccessReview,
  });
  return mapOf(status).allowed === true;
}

function describe({ verb, resource, subresource, name }: Question): string {
  return `${verb} ${[resource, subresource, name].filter((part) => part !== undefined).join('/')}`;
}
