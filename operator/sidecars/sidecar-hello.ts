// Parses the identity that a sidecar states in its hello, and checks its reports against it.

import { CLEAN_ID } from '../../core/call/call.ts';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import { namespaceOfRule } from '../../core/policy/plan.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { readId, readInteger } from '../../lib/wire/field.ts';
import type { Hello } from '../../proto/gen/flyball/v1/control_service_pb.ts';

/** Identifies one sidecar process. */
export type SidecarIdentity = {
  /** The instance id, which is unique to each process start. */
  readonly instance: string;
  /** The sidecar's name, which is stable across restarts. */
  readonly name: string;
  readonly namespace: string;
  readonly agent: string;
  readonly version: string;
  /** The id of the registry that supplied the sidecar's last policies, or '' if it has none. */
  readonly lineage: string;
  /** The revision of the policies that it enforces; 0 for none. */
  readonly revision: number;
  /** The scope of the sidecar's name, or '' if unknown. Two running sidecars in the same scope never share a name. */
  readonly place: string;
  /** The digest of the list prices that the sidecar had when it connected. Absent if it had none. */
  readonly pricesDigest?: string;
  /** The uid of its pod, verified by Kubernetes; '' outside Kubernetes. */
  readonly podUid: string;
  /** The node of its pod; absent if unknown. */
  readonly node?: string;
  /** Set for every sidecar in a pod. Only the operators and the doctor of version 0.7 read it. */
  readonly followsLabels?: true;
};

/** Formats a sidecar's name as NAMESPACE/NAME. */
export function nameOf({ namespace, name }: Pick<SidecarIdentity, 'namespace' | 'name'>): string {
  return `${namespace}/${name}`;
}

/**
 * Parses a hello.
 *
 * @throws Problem (INVALID) that names the invalid field.
 */
export function readHello(
  hello: Hello,
  { podUid, node }: Pick<SidecarIdentity, 'podUid' | 'node'>,
): SidecarIdentity {
  const { version, lineage, place, pricesDigest } = hello;
  return {
    instance: readId('hello.instance', hello.instance),
    name: readId('hello.name', hello.name),
    namespace: readId('hello.namespace', hello.namespace),
    agent: readId('hello.agent', hello.agent),
    version: CLEAN_ID.test(version) ? version : '',
    lineage: CLEAN_ID.test(lineage) ? lineage : '',
    revision: readInteger('hello.revision', hello.revision),
    place: CLEAN_ID.test(place) ? place : '',
    podUid,
    ...(CLEAN_ID.test(pricesDigest) && { pricesDigest }),
    ...(node !== undefined && { node }),
    ...(podUid !== '' && { followsLabels: true }),
  };
}

/**
 * Checks that a report names only the sidecar's own calls and its own namespace's limits, so that no sidecar can drain
 * the buckets of others.
 *
 * @throws Problem (FORBIDDEN) if the check fails.
 */
export function checkCalls(
  { namespace, name }: SidecarIdentity,
  { reserveRequests, shares, slotShares = [], equalAllowances }: SidecarReport,
): void {
  const leased = [...shares, ...slotShares].flatMap(({ of }) => of ?? []);
  const foreign = [...reserveRequests, ...leased].find(
    ({ call }) => call.tenant !== namespace || call.pod !== name,
  )?.call;
  if (foreign !== undefined)
    throw new Problem(
      'FORBIDDEN',
      `sidecar ${namespace}/${name} reported a call that belongs to ${foreign.tenant}/${foreign.pod}`,
    );
  const rules = [
    ...reserveRequests.flatMap((request) => request.rules),
    ...[...leased, ...equalAllowances].map(({ rule }) => rule),
  ];
  const owner = rules.map(namespaceOfRule).find((each) => each !== undefined && each !== namespace);
  if (owner !== undefined)
    throw new Problem(
      'FORBIDDEN',
      `sidecar ${namespace}/${name} reported a limit that belongs to namespace ${owner}`,
    );
}
