// Computes the status of a policy: whether it is valid, published, and enforced in every pod that it selects.

import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { isShareable } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { describeProblem } from '../../../core/policy/problem.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { BypassConnection } from '../../../lib/wire/pod-traffic.ts';
import { readInjectLabel } from '../../inject/pod-keys.ts';
import { conditionOf } from '../api/resource.ts';
import type { FenceGap } from '../fence/fence-gaps.ts';
import type { AgentPod } from '../pods/agent-pod.ts';
import { toBypassVerdict } from '../pods/bypassing-calls.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { type HubView, toHubVerdict } from './hub-verdict.ts';
import { isAgent, type PodSelection, type SelectablePods, selectPods } from './pod-selection.ts';
import type { FoundWarnings } from './policy-warnings.ts';
import { type LabelLag, lacksLabels } from './sidecar-labels.ts';

/** A running pod. */
export type RunningPod = AgentPod & {
  /** Revision of the policies that its sidecar enforces; 0 for none. */
  readonly enforced: number;
  /** True if its sidecar has reported a policy that it cannot read. */
  readonly isOutdated?: boolean;
  /** True if its sidecar has just started and has not reported yet. Such a pod does not count. */
  readonly isStarting?: boolean;
  /** True if its sidecar has been connected to no replica for a long time. */
  readonly isDisconnected?: boolean;
  /** Set if the pod is known to bypass its sidecar. */
  readonly past?: BypassConnection | undefined;
  /** Set if the pod should be fenced and is not, or the reverse. */
  readonly fenceGap?: FenceGap | undefined;
  /** Set if the sidecar's labels may differ from the pod's current labels. */
  readonly labelLag?: LabelLag | undefined;
};

/** The observed state of the cluster. */
export type ClusterView = SelectablePods<RunningPod> & {
  readonly policies: readonly PolicyResource[];
  /** Shards that have had no owner for a while. */
  readonly ownerless: ReadonlySet<number>;
  /** Set only if the cluster has a hub. */
  readonly hub?: HubView | undefined;
  /** Returns the revision in which this policy text became active, or undefined if it is not active. */
  revisionOf(text: string): number | undefined;
  warningsOf(policy: Policy): FoundWarnings;
};

type Verdict = {
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
};

/** See https://github.com/kubernetes/community/blob/master/contributors/devel/sig-architecture/api-conventions.md#typical-status-properties */
export type StatusCondition = Verdict & {
  readonly type: string;
  readonly observedGeneration: number;
  readonly lastTransitionTime: string;
};

export type PolicyStatus = {
  readonly observedGeneration: number;
  /** The registry revision in which this generation became active. */
  readonly revision?: number;
  readonly targets: { readonly pods: number; readonly injected: number; readonly enforcing: number };
  readonly conditions: readonly StatusCondition[];
};

/** The maximum length of a message. The API server accepts 32 KiB, and pods supply part of the text. */
const MAX_MESSAGE = 8_192;

/** The maximum number of names listed in a message. */
const MAX_NAMED = 3;

const NO_PODS: PodSelection<RunningPod> = {
  pods: [],
  leftOut: [],
  optedOut: [],
  strayCallers: [],
  bareNamespaces: [],
};

/** Computes the desired status of a policy. */
export function toPolicyStatus(resource: PolicyResource, view: ClusterView, wallMs: number): PolicyStatus {
  const { parsed, generation } = resource;
  const revision = parsed.kind === 'valid' ? toRevision(resource, view) : undefined;
  const selection = parsed.kind === 'valid' ? selectStartedPods(parsed.policy, view) : NO_PODS;
  const { pods } = selection;
  const injected = pods.filter(({ isInjected }) => isInjected);
  const late = injected.filter(
    (pod) =>
      pod.enforced < (revision ?? Number.POSITIVE_INFINITY) ||
      (parsed.kind === 'valid' && lacksLabels(parsed.policy, pod)),
  );
  const verdicts = {
    Accepted: toAccepted(resource),
    Published: toPublished(resource, revision),
    Enforced: toEnforced(resource, revision, { ...selection, late }, view),
  };
  const warning = parsed.kind === 'valid' ? toWarning(view.warningsOf(parsed.policy)) : undefined;
  const all = { ...verdicts, Ready: toReady(verdicts), ...(warning && { Warning: warning }) };
  const conditions = Object.entries(all).map(([type, verdict]) =>
    toCondition(resource, type, verdict, wallMs),
  );
  return {
    observedGeneration: generation,
    ...(revision !== undefined && { revision }),
    targets: {
      pods: countPods(selection),
      injected: injected.length,
      enforcing: injected.length - new Set([...late, ...injected.filter(isDisconnected)]).size,
    },
    conditions,
  };
}

/** Returns the condition with this verdict. It keeps its transition time if the resource already shows the same status. */
export function toCondition(
  resource: PolicyResource,
  type: string,
  verdict: Verdict,
  wallMs: number,
): StatusCondition {
  return {
    type,
    ...verdict,
    message: toPrintable(verdict.message, MAX_MESSAGE),
    observedGeneration: resource.generation,
    lastTransitionTime: sinceOf(resource, type, verdict) ?? toStatusTime(wallMs),
  };
}

function selectStartedPods(policy: Policy, view: ClusterView): PodSelection<RunningPod> {
  const selection = selectPods(policy, view);
  return { ...selection, pods: selection.pods.filter(({ isStarting }) => !isStarting) };
}

/** A time as Kubernetes writes it, in whole seconds. */
export function toStatusTime(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.\d+/, '');
}

/**
 * Returns the revision in which the policy became active. A new publisher does not know earlier revisions, so it reads
 * them from the existing status.
 */
function toRevision({ text, generation, status }: PolicyResource, view: ClusterView): number | undefined {
  const known = view.revisionOf(text);
  const reported = status.observedGeneration === generation ? Number(status.revision ?? known) : known;
  return known === undefined || reported === undefined ? undefined : Math.min(known, reported);
}

function toAccepted({ parsed }: PolicyResource): Verdict {
  if (parsed.kind === 'valid')
    return { status: 'True', reason: 'Valid', message: parsed.warnings.join('; ') || 'the policy is valid' };
  const isExpression = parsed.problems.every(({ path }) => path.endsWith('.when'));
  return {
    status: 'False',
    reason: isExpression ? 'InvalidExpression' : 'InvalidSpec',
    message: `${parsed.problems.map(describeProblem).join('; ')}. Any previously active version remains active`,
  };
}

/** The `Warning` condition, which exists only while a part of the policy has no effect. It does not affect `Ready`. */
function toWarning({ names, expired }: FoundWarnings): Verdict | undefined {
  if (names.length + expired.length === 0) return undefined;
  const reason = names.length > 0 ? 'UnmatchedName' : 'Expired';
  return { status: 'True', reason, message: [...names, ...expired].join('; ') };
}

function toPublished({ parsed }: PolicyResource, revision: number | undefined): Verdict {
  if (revision !== undefined) return { status: 'True', reason: 'Published', message: `revision ${revision}` };
  return parsed.kind === 'valid'
    ? { status: 'False', reason: 'Pending', message: 'the control plane has not published the policy yet' }
    : { status: 'False', reason: 'NotAccepted', message: 'the policy is invalid' };
}

type Selected = PodSelection<RunningPod> & { readonly late: readonly RunningPod[] };

function toEnforced(
  resource: PolicyResource,
  revision: number | undefined,
  { pods, late, ...rest }: Selected,
  view: ClusterView,
): Verdict {
  const { parsed } = resource;
  if (parsed.kind === 'invalid') return { ...toAccepted(resource), reason: 'NotAccepted' };
  if (revision === undefined)
    return { status: 'Unknown', reason: 'NotPublished', message: 'the policy has not been published yet' };
  const withoutSidecar = toSidecarVerdict({ pods, ...rest }, view);
  if (withoutSidecar !== undefined) return withoutSidecar;
  if (pods.length === 0)
    return {
      status: 'Unknown',
      reason: 'NoPods',
      message: `the policy selects no running pods${toRemarks(rest)}`,
    };
  const leak = toFenceVerdict(pods) ?? toUngovernedVerdict(pods) ?? toBypassVerdict(pods, namesOf);
  if (leak !== undefined) return leak;
  if (lacksOwner(parsed.policy, view)) return OWNER_MISSING;
  const withoutHub = toHubVerdict(parsed.policy, view.hub);
  if (withoutHub !== undefined) return withoutHub;
  const outdated = late.filter(({ isOutdated }) => isOutdated);
  if (outdated.length > 0) {
    const message = `these sidecars are too old to read all policies: ${namesOf(outdated)}. Run kubectl flyball upgrade -n NAMESPACE`;
    return { status: 'False', reason: 'SidecarsOutdated', message };
  }
  const enforcing = `${pods.length - late.length}/${pods.length} sidecars at revision ${revision}`;
  if (late.length > 0)
    return {
      status: 'False',
      reason: 'WaitingForSidecars',
      message: `${enforcing}; waiting for ${namesOf(late)}`,
    };
  const disconnected = pods.filter(isDisconnected);
  if (disconnected.length > 0) {
    const message = `${disconnected.length} of ${pods.length} sidecars are not connected to the control plane: ${namesOf(disconnected)}. ${RECONNECT}`;
    return { status: 'False', reason: 'SidecarsDisconnected', message };
  }
  return parsed.policy.mode === 'Shadow'
    ? {
        status: 'False',
        reason: 'Shadow',
        message: `${enforcing}; Shadow mode records denials but does not enforce them`,
      }
    : { status: 'True', reason: 'Enforced', message: enforcing + describeFenced(pods) + toRemarks(rest) };
}

/** Returns the `Enforced` condition for the first gap in the fence of a pod, or undefined if there is none. */
function toFenceVerdict(pods: readonly RunningPod[]): Verdict | undefined {
  const gap = pods.find(({ fenceGap }) => fenceGap !== undefined)?.fenceGap;
  if (gap === undefined) return undefined;
  const alike = pods.filter(({ fenceGap }) => fenceGap?.problem === gap.problem);
  const message = `${alike.length} of ${pods.length} pods: ${namesOf(alike)}: ${gap.problem}. ${gap.fix}`;
  return { status: 'False', reason: gap.reason, message };
}

function toUngovernedVerdict(pods: readonly RunningPod[]): Verdict | undefined {
  const leaking = pods.filter(({ ungoverned }) => ungoverned !== undefined);
  if (leaking[0] === undefined) return undefined;
  const message = `${leaking.length} of ${pods.length} pods: ${namesOf(leaking)}: ${leaking[0].ungoverned}`;
  return { status: 'False', reason: 'UpstreamUnknown', message };
}

/** Says how many pods are fenced, or returns '' if none is. Call it only if no pod has a gap in its fence. */
function describeFenced(pods: readonly RunningPod[]): string {
  const fenced = pods.filter(({ usesRelay }) => usesRelay).length;
  return fenced === 0 ? '' : `; ${fenced}/${pods.length} pods are fenced`;
}

function isDisconnected(pod: RunningPod): boolean {
  return pod.isDisconnected === true;
}

/** Counts the pods in which the policy must be enforced. */
function countPods({ pods, optedOut, strayCallers }: PodSelection<AgentPod>): number {
  return pods.length + optedOut.filter(isAgent).length + strayCallers.length;
}

/**
 * Returns the `Enforced` condition for when some of the policy's pods lack a required sidecar. Returns undefined if
 * none does.
 */
function toSidecarVerdict(selection: PodSelection<AgentPod>, view: ClusterView): Verdict | undefined {
  const bare = selection.pods.filter(({ isInjected }) => !isInjected);
  const agents = selection.optedOut.filter(isAgent);
  const isRequested = ({ role, namespace }: AgentPod): boolean =>
    role === 'opted-in' || readInjectLabel(view.namespaceLabels.get(namespace)) === true;
  const causes = [
    {
      reason: 'PodsNotInjected',
      pods: bare,
      what: 'have no sidecar',
      fix: bare.every(isRequested) ? RESTART : INJECT,
    },
    {
      reason: 'PodsOptedOut',
      pods: agents,
      what: 'opted out but set a provider environment variable',
      fix: OPT_IN,
    },
    {
      reason: 'GatewayNotSelected',
      pods: selection.strayCallers,
      what: 'call a gateway that is not running or that this policy does not select',
      fix: SELECT_GATEWAY,
    },
  ].filter(({ pods }) => pods.length > 0);
  const [first] = causes;
  if (first === undefined) return undefined;
  const total = countPods(selection);
  const named = causes.map(({ pods, what }) => `${pods.length} of ${total} pods ${what}: ${namesOf(pods)}`);
  return {
    status: 'False',
    reason: first.reason,
    message: [named.join('; ') + toRemarks(selection), ...causes.map(({ fix }) => fix)].join('. '),
  };
}

const INJECT =
  'Annotate these pods with flyball.dev/inject: enabled in spec.template.metadata of their workload; on the Deployment itself it has no effect. Or label the namespace flyball.dev/inject=enabled and restart them. Label pods that are not agents flyball.dev/inject=disabled instead';

const RESTART =
  'Restart the pods that request a sidecar: they may have started before the label was set, or while no operator was running or responding in time. If they still get no sidecar, run kubectl flyball doctor';

const RECONNECT =
  'They keep their last policies, but receive no stops or changes. Check that no NetworkPolicy blocks their connections to the operators, or delete the pods';

const SELECT_GATEWAY =
  "A gateway applies the policies that select its own pods: add this policy's labels to the chart value gateways.NAMESPACE.labels";

const OPT_IN =
  "Label the agents that opted out flyball.dev/inject=enabled, remove the annotation of the same name if present, and restart them. To exempt them, exclude them in this policy's selector";

/**
 * Describes the pods that match the policy but are exempt from it, or returns '' if there are none. Only pods that
 * opted out are counted and named. Including the others would change the status whenever any pod in the cluster
 * changes.
 */
function toRemarks({ leftOut, optedOut, bareNamespaces }: Omit<PodSelection<AgentPod>, 'pods'>): string {
  const named = new Set(optedOut);
  const kinds = Object.entries(LEFT_OUT)
    .filter(([role]) => leftOut.some((pod) => pod.role === role && !named.has(pod)))
    .map(([, words]) => words);
  const others = optedOut.filter((pod) => !isAgent(pod));
  const count = others.length === 1 ? '1 pod' : `${others.length} pods`;
  const all = others.length === 0 ? kinds : [`${count} that opted out (${namesOf(others)})`, ...kinds];
  const where = bareNamespaces.length === 1 ? 'the namespace' : 'the namespaces';
  return [
    bareNamespaces.length === 0 ? '' : `; no pod has a sidecar in ${where} ${someOf(bareNamespaces)}`,
    all.length === 0 ? '' : `; excluded: ${all.join(', ')}`,
  ].join('');
}

const LEFT_OUT = { database: 'databases', unknown: 'pods that do not request a sidecar' } as const;

const OWNER_MISSING: Verdict = {
  status: 'False',
  reason: 'OwnerMissing',
  message:
    "no replica owns this policy's shared limits: sidecars use their fallback allowances for rates and budgets, and failureMode applies to other calls. Run kubectl flyball doctor for details",
};

function lacksOwner({ namespace, name, limits }: Policy, { ownerless }: ClusterView): boolean {
  return limits.some(isShareable) && ownerless.has(shardOf({ namespace, policy: name }));
}

/** `Ready` is true if the policy's author has nothing left to do. */
function toReady(verdicts: Readonly<Record<'Accepted' | 'Published' | 'Enforced', Verdict>>): Verdict {
  const { Accepted, Published, Enforced } = verdicts;
  const missing = [Accepted, Published].find(({ status }) => status !== 'True');
  if (missing !== undefined) return missing;
  const isFine = Enforced.status !== 'False' || Enforced.reason === 'Shadow';
  return { status: isFine ? 'True' : 'False', reason: Enforced.reason, message: Enforced.message };
}

function namesOf(pods: readonly AgentPod[]): string {
  return someOf(pods.map(({ namespace, name }) => `${namespace}/${name}`));
}

function someOf(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? [`and ${names.length - MAX_NAMED} more`] : [];
  return [...names.slice(0, MAX_NAMED), ...more].join(', ');
}

/** Returns the condition's last transition time, or undefined if its status is changing now. */
function sinceOf({ status }: PolicyResource, type: string, verdict: Verdict): string | undefined {
  const before = conditionOf(status, type);
  return before.status === verdict.status ? String(before.lastTransitionTime) : undefined;
}
