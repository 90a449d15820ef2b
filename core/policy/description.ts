// The single description of a policy document. Types, parser, JSON Schema and field reference are derived from it. Each
// field has a description for the reference. limit-description.ts has the fields of a limit. Rules that a schema cannot
// express are in `rules/`: rules across fields, sums, and the meaning of units.

import * as z from 'zod/mini';
import { ACTIONS } from '../action/actions.ts';
import { MAX_MESSAGE_LENGTH } from '../denial/policy-message.ts';
import {
  annotations,
  clusterWritten,
  defaulted,
  domain,
  duration,
  glob,
  integer,
  label,
  labelKey,
  labels,
  labelValue,
  line,
  list,
  nested,
  optional,
  required,
  subdomain,
  time,
} from './description-parts.ts';
import { distinct, expression, globs, limit, mode } from './limit-description.ts';
import { MAX_REASON_LENGTH } from './stop-rule.ts';

export const API_VERSION = 'flyball.dev/v1alpha1';
export const POLICY_KINDS = ['RateLimitPolicy', 'ClusterRateLimitPolicy'] as const;
export type PolicyKind = (typeof POLICY_KINDS)[number];

const adaptive = z.strictObject({
  targets: required(
    list(
      z.strictObject({
        upstreams: required(list(glob, 'globs', 1), 'Names of the upstreams that are watched.'),
        latency: optional(
          z.strictObject({
            percentile: defaulted(integer(1, 99), 95, 'Percentile that is compared with the objective.'),
            objective: required(duration, 'Latency that the percentile should stay below.'),
          }),
          "Shrinks the limits when the upstream's latency exceeds `objective`. For a model, latency is " +
            'the time to the first token. If this field is absent, the limits shrink when the 95th ' +
            'percentile of latency is 1.5 times its usual value.',
        ),
        errors: optional(
          z.strictObject({
            objective: required(integer(1, 100), 'Maximum acceptable percentage of failed calls.'),
          }),
          'Shrinks the limits when the percentage of failed calls exceeds `objective`. A call fails if ' +
            'it gets no response, status 429, or status 500 or above. The default objective is 5 %.',
        ),
      }),
      'targets',
      1,
    ),
    'The upstreams to watch, and their objectives.',
  ),
  minPercent: defaulted(
    integer(1, 100),
    5,
    'A limit never shrinks below this percentage of its amount. The minimum is calculated differently ' +
      'for shared limits and limits with `per`: see [How adaptive limits ' +
      'shrink](../explanation/limits.md#how-adaptive-limits-shrink).',
  ),
  mode: optional(
    mode,
    'Shadow leaves the limits unchanged, and reports how far they would have shrunk.',
    "the policy's `mode`",
  ),
});

const restrictedCall = z.strictObject({
  tools: required(globs(1), 'Tool names or actions, as in `restrictedTools`.'),
  when: required(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). The call is denied if the expression ' +
      'is true. It is also denied if evaluation fails, for example because an argument is missing or ' +
      'unreadable.',
  ),
});

const approvalRule = z.strictObject({
  tools: required(globs(1), 'Tool names or actions, as in `restrictedTools`.'),
  when: optional(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). The call needs approval if the ' +
      'expression is true or cannot be evaluated.',
    'every call',
  ),
  defer: optional(
    z.boolean({ error: 'true or false' }),
    'Holds no call, for a service that has nobody at a terminal. Flyball lets the call in the response of ' +
      'the model through, and requests approval when the agent calls the tool. That call gets ' +
      '`APPROVAL_PENDING` at once, and passes once if it is repeated after the approval. Use it only ' +
      'for tools that are called through Flyball, over HTTP, MCP or `limited()`: any other tool would ' +
      'run without approval. See [Deferred approvals](../explanation/tool-rules.md#deferred-approvals).',
    '`false`',
  ),
});

const sessions = z.strictObject({
  maxSubagentDepth: optional(
    integer(0, 32),
    'Denies calls of subagents that are nested deeper than this. 0 allows no subagents, and 1 allows ' +
      'only those that the main agent starts. Flyball recognizes a subagent only if the client identifies ' +
      'it. Delegating to another agent over the Agent2Agent (A2A) protocol also adds one level.',
  ),
  maxAge: optional(
    duration,
    'Denies new calls once a session is older than this duration, from 1s to 744h. The age is measured ' +
      "from the session's first call, and includes idle time. Running calls are not interrupted.",
  ),
});

const longRunning = z.strictObject({
  tools: required(
    list(glob, 'globs', 1),
    'Names of tools that the agent calls through the sidecar, over HTTP or MCP. Names match as in ' +
      '`restrictedTools`.',
  ),
  after: defaulted(
    duration,
    '30s',
    "How long a call runs before it becomes a task, from 0s (immediately) to 1h. The caller's `Prefer: " +
      'wait=N` overrides this time. If several rules match a tool, the shortest time applies.',
  ),
  resultTTL: defaulted(
    duration,
    '1h',
    'How long Flyball keeps a finished task and its result, from 1s to 24h. A task that is waiting for ' +
      'a limit also waits at most this long. If several rules match a tool, the longest time applies.',
  ),
});

const stop = z.strictObject({
  agent: optional(glob, 'The name of the agent.'),
  user: optional(glob, 'The user, verified or client-supplied; `unknown` for calls without a user.'),
  session: optional(
    glob,
    'The session name that the caller supplies. If several users have a session with this name, all of ' +
      'those sessions are stopped.',
  ),
  tool: optional(
    glob,
    'Stops only calls of this tool, wherever it runs; model calls continue. Names and actions match as in ' +
      '`restrictedTools`, but `*` matches every tool, including those inside the agent. A tool that is already ' +
      'running inside the agent is not ended.',
  ),
  allCalls: optional(
    z.boolean({ error: 'true' }),
    'Set to true to stop all calls of the agents that this policy selects. Cannot be combined with ' +
      '`agent`, `user`, `session` or `tool`. Every other stop needs at least one of those four fields, ' +
      'and a call must match all that are set.',
  ),
  until: optional(
    time,
    'When the stop expires, in RFC 3339 format. Each sidecar uses its local clock. An expired entry has no ' +
      'effect and may remain in the policy.',
    'never expires',
  ),
  reason: optional(
    line(MAX_REASON_LENGTH),
    `Sent to the agent with each denial; at most ${MAX_REASON_LENGTH} characters.`,
  ),
});

const anomaly = z.strictObject({
  action: defaulted(
    z.literal(['None', 'Alert', 'Throttle', 'Quarantine', 'Off', false]),
    'None',
    'Alert sends a notification. Throttle also slows the agent down, and Quarantine also stops it. ' +
      '`Off` and `false` both mean `None`. The value `false` is accepted because kubectl converts an ' +
      'unquoted `Off` to `false`.',
  ),
});

const requirement = z.strictObject({
  key: required(labelKey, 'The label to test.'),
  operator: required(
    z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
    'How the label is tested. NotIn also matches if the label is absent.',
  ),
  values: optional(
    list(labelValue, 'label values', 0),
    'The values, at least one; only with operators In and NotIn.',
  ),
});

const selector = z.strictObject({
  matchLabels: nested(labels, 'Labels that must all be present, with these values.'),
  matchExpressions: defaulted(
    list(requirement, 'requirements', 0),
    [],
    'Additional label requirements, all of which must be met.',
  ),
});

const spec = z.strictObject({
  selector: nested(
    selector,
    'Selects the governed agents by the labels of their pods, or by `--label` outside a cluster. If absent, every agent is selected.',
  ),
  mode: defaulted(mode, 'Enforce', 'Enforce denies calls. Shadow only records which calls would be denied.'),
  priority: defaulted(
    z.enum(['Critical', 'High', 'Normal', 'Low', 'Background']),
    'Normal',
    'When agents together want more than a shared limit allows, those with a higher priority get a ' +
      'larger part. See [Priorities](#priorities).',
  ),
  failureMode: defaulted(
    z.enum(['Closed', 'Share', 'Open']),
    'Share',
    'How much of a shared limit a sidecar may use while it [cannot reach the control ' +
      'plane](../explanation/guarantees.md#failuremode). Closed: only the part that the sidecar was given ' +
      'in advance. Share: like Closed, but a rate also allows one extra call if its usage was below 50 %. ' +
      'Open: the full limit, so N sidecars together may use N times the limit. This field never relaxes ' +
      'budgets or `restrictedTools`.',
  ),
  limits: optional(
    list(limit, 'limits', 1),
    'The limits to enforce. Optional if the policy has other content, such as a tool rule, a stop or ' +
      '`priority`.',
  ),
  restrictedTools: defaulted(
    globs(0),
    [],
    'Tools that are denied, wherever they run. Each entry is a case-insensitive [tool ' +
      'name](#names-of-tools), or an [action](#actions) such as `action:Push`.',
  ),
  restrictedCalls: optional(
    list(restrictedCall, 'rules', 1),
    'Tools that are denied conditionally, for example based on their arguments. A call is denied if any rule matches. Example: [Tools](#tools).',
  ),
  requireApproval: optional(
    list(approvalRule, 'rules', 1),
    'Tool calls that wait until a person approves each one. A call requires approval if any rule ' +
      'matches. An approval cannot override `restrictedTools` or `restrictedCalls`. Example: ' +
      '[Approvals](#approvals).',
  ),
  knownDomains: optional(
    list(domain, 'domains', 0),
    'Domains that you trust, including their subdomains. Hosts and mail addresses in these domains ' +
      'count as known when this policy tests `call.hasUnknownAddress`. The list has no ' +
      'other effect.',
  ),
  restrictedActions: optional(
    list(z.enum(ACTIONS), 'actions', 1, ACTIONS.length).check(distinct),
    '[Actions](#actions) that are denied. Listing `Push` here is the same as listing `action:Push` in ' +
      '`restrictedTools`.',
  ),
  allowedTools: optional(
    globs(0),
    'The only tools that may be called, wherever they run. An empty list allows none. To exempt ' +
      'tools inside the agent, such as Bash, set `governAgentTools: Named`. ' +
      '[Names](#names-of-tools) are case-insensitive. To allow all tools of an MCP server, list ' +
      '`mcp__NAME__*`. This list cannot override `restrictedTools` or `restrictedCalls`.',
    'all tools',
  ),
  governAgentTools: optional(
    z.enum(['Named', 'All']),
    'Which rules apply to tools that run inside the agent or at the provider, such as Bash or web ' +
      'search. Named: only rules that name the tool or its action. All: general rules apply too, such as ' +
      '`allowedTools`, the glob `*`, or a ToolCalls limit that names no tool. Tools that are called ' +
      'through the sidecar, over MCP, HTTP or gRPC, are subject to every rule. See [Which tools are ' +
      'covered](../explanation/tool-rules.md#which-tools-are-covered).',
    '`All`',
  ),
  hideRestrictedTools: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Removes denied tools from the `tools` of model requests, so that the model does not try to call ' +
      'them. A tool is hidden if this policy denies it by name, or omits it from `allowedTools`. A tool ' +
      'that is denied only under a condition stays visible. Each change to the set of hidden tools causes ' +
      "one miss in the provider's prompt cache. If the model calls a hidden tool anyway, the call is " +
      'still denied.',
  ),
  uncountedToolCalls: optional(
    z.enum(['Deny', 'Allow']),
    'What happens if the model writes a ' +
      '[program](../explanation/tool-rules.md#tools-called-from-a-program) that calls a tool an unknown ' +
      'number of times, for example in a loop. Deny: the program is denied if this policy limits that ' +
      'tool or requires approval for it. Allow: a call in a loop counts as a single call, and needs only ' +
      'one approval. Allow is less safe, because a program in Codex can evade your rules by building a ' +
      "tool's name at run time.",
    '`Deny`',
  ),
  denialMessage: optional(
    line(MAX_MESSAGE_LENGTH),
    `Text for end users, of at most ${MAX_MESSAGE_LENGTH} characters. It replaces Flyball's own text whenever this ` +
      'policy denies a call, also while an approval is pending. See [Your own ' +
      'message](errors.md#your-own-message).',
    "Flyball's text",
  ),
  stops: optional(
    list(stop, 'stops', 0),
    'Kill switches, which deny new calls regardless of limits, and end calls that are running through ' +
      'the sidecar. A call is stopped if any entry matches. To lift a stop, remove its entry, leaving ' +
      '`stops: []` if none remain. A policy in mode Shadow may not have stops. Example: [Stops](#stops).',
  ),
  adaptive: optional(
    adaptive,
    'Shrinks the limits of an upstream that is slow or failing, and grows them back when it recovers: see ' +
      '[Adaptive limits](#adaptive-limits).',
  ),
  longRunning: optional(
    list(longRunning, 'rules', 1),
    'Lets a slow tool call continue in the background as a [task](../guides/long-tools.md). A caller ' +
      "that sends `Prefer: respond-async` gets status 202 and a URL to poll. An MCP client can use MCP's " +
      'tasks feature instead. Other callers wait for the result. Has no effect in mode Shadow.',
  ),
  sessions: optional(sessions, 'Bounds on each session of the selected agents: see [Sessions](#sessions).'),
  planCeilingPercent: optional(
    integer(1, 100),
    'Denies model calls once this percentage of a Claude or ChatGPT subscription is used. Each quota ' +
      'counts separately, such as the 5-hour or weekly quota. Usage is measured for the whole account, ' +
      'not only the selected agents. Calls are allowed again when the quota resets. See [Plan ' +
      'ceilings](../explanation/limits.md#plan-ceilings).',
    'no ceiling',
  ),
  anomaly: nested(anomaly, 'How to handle runaway agents: see [Runaways](#runaways).'),
});

const metadata = z.strictObject({
  name: required(subdomain, 'Name of the policy, unique in its namespace.'),
  namespace: optional(
    label,
    'The namespace whose agents are governed. If a sidecar, and not a control plane, loads the policy from a file ' +
      '(`--policies`), the policy applies in any namespace, and this field only forms part of its name.',
    '`default`',
  ),
  labels: optional(labels, 'Labels of the policy itself.'),
  annotations: optional(annotations, 'Annotations of the policy. Flyball ignores them.'),
  creationTimestamp: clusterWritten,
  deletionGracePeriodSeconds: clusterWritten,
  deletionTimestamp: clusterWritten,
  finalizers: clusterWritten,
  generateName: clusterWritten,
  generation: clusterWritten,
  managedFields: clusterWritten,
  ownerReferences: clusterWritten,
  resourceVersion: clusterWritten,
  selfLink: clusterWritten,
  uid: clusterWritten,
});

const clusterMetadata = z.omit(metadata, { namespace: true });

const clusterSpec = z.extend(spec, {
  namespaceSelector: nested(
    selector,
    'Selects the governed namespaces by their labels. If this field is absent, every namespace is ' +
      'selected. Outside a cluster, `--namespace` sets the label `kubernetes.io/metadata.name`, and ' +
      '`--namespace-label` sets the others.',
  ),
});

const apiVersion = required(z.literal(API_VERSION), 'Version of this format.');
const aboutKind =
  'RateLimitPolicy applies to one namespace. ClusterRateLimitPolicy is cluster-scoped and applies to agents ' +
  'in many namespaces.';
const aboutMetadata = 'Name of the policy, and its namespace if it has one.';
const aboutSpec = 'The limits and rules of the policy.';

const namespacedPolicy = z
  .strictObject({
    apiVersion,
    kind: required(z.literal('RateLimitPolicy'), aboutKind),
    metadata: required(metadata, aboutMetadata),
    spec: required(spec, aboutSpec),
    status: clusterWritten,
  })
  .check(z.meta({ title: 'RateLimitPolicy' }));

const clusterPolicy = z
  .strictObject({
    apiVersion,
    kind: required(z.literal('ClusterRateLimitPolicy'), aboutKind),
    metadata: required(clusterMetadata, aboutMetadata),
    spec: required(clusterSpec, aboutSpec),
    status: clusterWritten,
  })
  .check(z.meta({ title: 'ClusterRateLimitPolicy' }));

/** The schema of each kind, excluding cross-field rules. */
export const DESCRIPTIONS = {
  RateLimitPolicy: namespacedPolicy,
  ClusterRateLimitPolicy: clusterPolicy,
} as const;

/** A namespaced policy as written by the user. */
export type RawPolicy = z.input<typeof namespacedPolicy>;

/**
 * A policy that matches the schema, with all fixed defaults filled in. `kind` distinguishes namespaced from cluster
 * policies.
 */
export type FilledPolicy = z.output<typeof namespacedPolicy> | z.output<typeof clusterPolicy>;
export type FilledSelector = FilledPolicy['spec']['selector'];
export type FilledLimit = NonNullable<FilledPolicy['spec']['limits']>[number];
