// The messages that keep a sidecar's labels current. The control plane sends the pod and namespace labels, and the
// sidecar acknowledges them.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type { AgentNames } from '../../core/call/agent-names.ts';
import type { Selectable } from '../../core/policy/plan.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import type {
  LabelsApplied,
  LabelsAppliedSchema,
  LabelsSchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { digestOf } from './digest.ts';
import { readId, readInteger } from './field.ts';

/** The labels of one resource, as they were at a resource version of the API server. */
export type VersionedLabels = { readonly labels: LabelSet; readonly version: bigint };

/** `Labels` of control_service.proto. Pods and namespaces have separate watches, so each has its own version. */
export type PodLabels = {
  readonly pod: VersionedLabels;
  readonly namespace: VersionedLabels;
  /** The agent's names, if the pod was claimed from a warm pool. */
  readonly claimed?: AgentNames;
};

/** A sidecar's acknowledgement of the labels that it applied: `LabelsApplied` in control_service.proto. */
export type AppliedLabels = {
  readonly digest: string;
  readonly changedAtMs: number;
  readonly claimed?: AgentNames;
};

/** Returns a digest of the labels that is independent of key order. */
export function digestOfLabels({ labels, namespaceLabels }: Selectable): string {
  const toLine = (set: LabelSet): string =>
    Object.entries(set)
      .map(([key, value]) => `${key}=${value}`)
      .sort()
      .join();
  return digestOf([toLine(labels), toLine(namespaceLabels)]);
}

export function toLabelsMessage({ claimed, ...labels }: PodLabels): MessageInitShape<typeof LabelsSchema> {
  return { ...labels, ...toClaimedField(claimed) };
}

export function toAppliedMessage({
  digest,
  changedAtMs,
  claimed,
}: AppliedLabels): MessageInitShape<typeof LabelsAppliedSchema> {
  return { digest, changedAtMs: BigInt(changedAtMs), ...toClaimedField(claimed) };
}

function toClaimedField(names: AgentNames | undefined) {
  return names && { claimed: { agent: names.agent, alias: names.alias ?? '' } };
}

/**
 * Decodes the field `claimed`. An empty alias means none.
 *
 * @throws Problem (INVALID) that names the invalid field.
 */
export function readClaimed({
  agent,
  alias,
}: {
  readonly agent: string;
  readonly alias: string;
}): AgentNames {
  return {
    agent: readId('claimed.agent', agent),
    ...(alias !== '' && { alias: readId('claimed.alias', alias) }),
  };
}

/**
 * Decodes a sidecar's acknowledgement of its labels.
 *
 * @throws Problem (INVALID) that names the invalid field.
 */
export function readAppliedLabels({ digest, changedAtMs, claimed }: LabelsApplied): AppliedLabels {
  if (!/^[0-9a-f]{64}$/.test(digest))
    throw new Problem('INVALID', 'labels_applied.digest must be a SHA-256 digest');
  return {
    digest,
    changedAtMs: readInteger('labels_applied.changed_at_ms', changedAtMs),
    ...(claimed && { claimed: readClaimed(claimed) }),
  };
}
