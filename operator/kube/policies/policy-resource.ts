// Reads a policy resource of the cluster.

import { mapOf } from '../../../core/common/plain-value.ts';
import { API_VERSION, type PolicyKind } from '../../../core/policy/description.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import type { ParsedPolicy } from '../../../core/policy/policy.ts';
import { readStandIn } from '../../../core/policy/stand-in.ts';
import type { Resource } from '../api/resource.ts';
import { CHANGED_BY, readChangedBy } from './changed-by.ts';

export type PolicyResource = {
  readonly kind: PolicyKind;
  /** The policy id: see `idOf`. */
  readonly id: string;
  readonly namespace: string | undefined;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  readonly resourceVersion: string;
  /** The user who last changed the policy, or undefined if unknown. */
  readonly changedBy: string | undefined;
  /** The document to publish. It has only what users wrote, so a status update does not change it. */
  readonly text: string;
  readonly parsed: ParsedPolicy;
  /** For an invalid policy: the document to publish if it never had a valid version. */
  readonly standIn?: string | undefined;
  readonly status: Resource;
};

/** The plural resource name of each kind, for API paths. */
export const POLICY_PLURALS: Readonly<Record<PolicyKind, string>> = {
  RateLimitPolicy: 'ratelimitpolicies',
  ClusterRateLimitPolicy: 'clusterratelimitpolicies',
};

/**
 * Reads a resource from a list or a watch. `kind` is needed because list items do not name theirs. Without the
 * `secrets` of the replicas, the author cannot be verified.
 */
export function readPolicyResource(
  kind: PolicyKind,
  { metadata, spec, status }: Resource,
  secrets: readonly string[] = [],
): PolicyResource {
  const { name, namespace, uid, generation, resourceVersion } = mapOf(metadata);
  const id = idOf(kind, { namespace, name });
  const document = toDocument(kind, { metadata, spec });
  const parsed = parsePolicy(document, 'stored');
  return {
    kind,
    id,
    changedBy: authorOf(kind, mapOf(metadata), secrets),
    namespace: namespace === undefined ? undefined : String(namespace),
    name: String(name),
    uid: String(uid),
    generation: Number(generation),
    resourceVersion: String(resourceVersion),
    text: JSON.stringify(document),
    parsed,
    standIn: parsed.kind === 'invalid' ? readStandIn(document, 'fix-this-invalid-policy')?.text : undefined,
    status: mapOf(status),
  };
}

/** Validates a resource that is being written. If it is invalid, the webhook rejects it. */
export function parseResource(kind: PolicyKind, resource: Resource): ParsedPolicy {
  return parsePolicy(toDocument(kind, resource), 'new');
}

function authorOf(kind: PolicyKind, metadata: Resource, secrets: readonly string[]): string | undefined {
  const annotation = mapOf(metadata.annotations)[CHANGED_BY];
  const generation = Number(metadata.generation);
  const read = (given: Resource) =>
    readChangedBy(annotation, { id: markedIdOf(kind, given), generation }, secrets);
  return read(metadata) ?? (generation === 1 ? read({ ...metadata, name: undefined }) : undefined);
}

/**
 * Returns the policy id to use in the author's HMAC. The final name may be unknown, because the API server resolves
 * `generateName` only after it has called the webhook.
 */
export function markedIdOf(kind: PolicyKind, { namespace, name, generateName }: Resource): string {
  return idOf(kind, { namespace, name: name ?? `${generateName ?? ''}*` });
}

/** Keeps only the fields that users wrote. */
function toDocument(kind: PolicyKind, resource: Resource): Resource {
  const { apiVersion: _version, kind: _kind, status: _status, metadata, ...written } = resource;
  const { name, namespace } = mapOf(metadata);
  return {
    apiVersion: API_VERSION,
    kind,
    metadata: { name, ...(namespace !== undefined && { namespace }) },
    ...written,
  };
}

/** Returns the policy id as the registry writes it: KIND/NAMESPACE/NAME, or KIND/NAME. */
export function idOf(kind: PolicyKind, { namespace, name }: Readonly<Record<string, unknown>>): string {
  return [kind, ...(namespace === undefined ? [] : [namespace]), name].join('/');
}
