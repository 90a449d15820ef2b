// Describes a call: the operation, the caller's identity, and its estimated size.

import type { ActionParameter } from './action-parameter.ts';
import type { Defaults } from './argument-defaults.ts';
import type { ClaimList } from './claim-list.ts';
import type { Delegation } from './delegation.ts';

/** LLM = a metered model call, Tool = a call known to be a tool call, HTTP = any other request. */
export const CALL_KINDS = ['LLM', 'Tool', 'HTTP'] as const;
export type CallKind = (typeof CALL_KINDS)[number];

/** The key parts that every call has. */
export const KEY_PARTS = ['tenant', 'agent', 'user', 'session', 'tool', 'model', 'upstream', 'pod'] as const;
export type FixedPart = (typeof KEY_PARTS)[number];

/** A policy-defined key part. See custom-parts.ts. */
export type CustomPart = `${'label' | 'claim' | 'tag'}:${string}`;
export type CustomValues = Readonly<Record<CustomPart, string>>;

/** The values of custom parts for one call. Only a claim can be a list. */
export type CallKeys = Readonly<Record<CustomPart, string | ClaimList>>;

/** A valid entry of a limit's `per` list. In a key, each part has a string value. A missing value is UNKNOWN. */
export type KeyPart = FixedPart | CustomPart;

/** The placeholder used when a call has no value for a key part. Limits treat it like any other value. */
export const UNKNOWN = 'unknown';

/**
 * The placeholder model name for a paid call that cannot be parsed. Because the real model is unknown, every
 * model-specific limit applies. A caller therefore gains nothing by using this name.
 */
export const UNREADABLE_MODEL = 'unreadable';

/**
 * Sentinel for arguments that were sent but cannot be parsed. Compare it by identity. Every rule that checks arguments
 * applies to such a call.
 */
export const UNREADABLE_ARGS: NonNullable<Call['args']> = Object.freeze({});

/** The maximum length of an id. Longer client-supplied ids are truncated, and may then share a bucket. */
export const MAX_ID_LENGTH = 256;

/** Matches an id that can be used in a key unchanged. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it excludes.
export const CLEAN_ID = /^[^\u0000-\u001f\u007f]{1,256}$/;

/** The maximum length of a path, in characters. */
export const MAX_PATH_LENGTH = 8_192;

/**
 * An agent started by another agent, with both names as reported by the client. `parent` is '' if the client omits the
 * main agent.
 */
export type Subagent = {
  readonly id: string;
  readonly parent: string;
  /**
   * The nesting depth, which is 1 for a subagent started by the main agent. If the parent was never observed, this is
   * only a lower bound.
   */
  readonly depth: number;
};

/**
 * The attributes of one call. All strings are bounded and already cleaned by the protocol that parsed them.
 */
export type Call = {
  readonly kind: CallKind;
  /** The namespace of the calling agent. */
  readonly tenant: string;
  readonly agent: string;
  /**
   * An additional name for this run of the agent. Stops and policies also match this name, but it is never used as a
   * bucket key.
   */
  readonly agentAlias?: string | undefined;
  /** True if the agent is configured for this process. Otherwise its name is client-supplied. */
  readonly agentListed: boolean;
  readonly user: string;
  /** True if the user is verified, either by a signed token or because the process was started for this user alone. */
  readonly userVerified: boolean;
  /**
   * The name that a call without a token gives, where users are verified. It never selects a bucket or a rule. It only
   * restricts the call: a stop of that name applies, and other names' tasks and approvals do not.
   */
  readonly claimedUser?: string | undefined;
  /**
   * The session, shared by an agent and all of its subagents. It is the id that the caller sends, falling back to the
   * run id and then the pod.
   */
  readonly session: string;
  /** The run id embedded in the caller's base URL, if any. */
  readonly run?: string | undefined;
  /** The command of the calling program, such as `claude`, if it is a known agent. Ignored by decisions. */
  readonly client?: string | undefined;
  /** The calling subagent. Undefined for a main agent, or if the client does not report subagents. */
  readonly subagent?: Subagent | undefined;
  /** Set if the call is made on behalf of another agent. */
  readonly delegation?: Delegation | undefined;
  /**
   * Set on the copy of a call that is charged to a payer (the agent that delegated the work). It lists the only rules
   * that may apply, by their `memberIdOf` ids. Tool rules never apply to such a copy.
   */
  readonly payerRules?: readonly string[] | undefined;
  /** Like `payerRules`, for the tunnel that stands for a model call under the rules that name its host. */
  readonly hostRules?: readonly string[] | undefined;
  /**
   * True if the session id is the pod name of a payer (the agent that delegated the work). That pod may differ from
   * `pod`.
   */
  readonly podSession?: boolean;
  /** The tool name, which is safe to record. For plain HTTP calls, see `toolOfPath`. For LLM calls, it is UNKNOWN. */
  readonly tool: string;
  /**
   * Every tool name that this call could have. For an HTTP call, these are all of its path segments. Restrictions and
   * `match.tools` check every name, so that a path prefix cannot bypass a rule. A segment may be a secret: see
   * `toRecordedName`.
   */
  readonly toolNames: readonly string[];
  /**
   * True for an MCP call over HTTP. `toolNames` then has the two names of the tool in the message, followed by the path's
   * segments, which can make a rule apply but never allow the call.
   */
  readonly isNamedInBody?: boolean | undefined;
  /**
   * True for a tool call in a model's response. The agent or the provider runs the tool, so Flyball sees the call but
   * not its execution.
   */
  readonly isFromModel?: boolean;
  /**
   * Whether this tool call only wraps other calls, which are decided separately. A rule applies to a wrapper only if it
   * names the wrapper tool.
   */
  readonly isWrapper?: boolean;
  /** Set if a program in a model's response may make this call any number of times, for example in a loop. */
  readonly mayRepeat?: true | undefined;
  readonly model: string;
  /** Name of the upstream: openai, anthropic, or the name given by the user. */
  readonly upstream: string;
  /** The scheme, host and port to which an HTTP call is forwarded. No rule reads it. */
  readonly origin?: string | undefined;
  /**
   * The user and the session that the request still names once Flyball's own headers are removed. Set only in a sidecar
   * that may leave charges to an outer one.
   */
  readonly forwarded?:
    | { readonly user: string | undefined; readonly session: string | undefined }
    | undefined;
  readonly pod: string;
  /**
   * The call's values for the labels, claims and tags that active policies and stops refer to. It is undefined if they
   * refer to none.
   */
  readonly keys?: CallKeys | undefined;
  /** HTTP method, '' for calls that are not HTTP. */
  readonly method: string;
  /** Path at the upstream, without query; '' for calls that are not HTTP. */
  readonly path: string;
  /** Set if the model or service tier has no listed price, so the reserved cost is a guess. */
  readonly isPriceGuessed?: true;
  /**
   * True if the call is made on a subscription. A settled call keeps it only if the flat fee has covered the call, so
   * that its cost is a list-price equivalent.
   */
  readonly isSubscription?: boolean | undefined;
  /** The estimated input tokens (p90); 0 for calls that are not model calls. */
  readonly inputTokens: number;
  /** The output cap that the caller set, summed over all choices; 0 if it set none. */
  readonly maxOutputTokens: number;
  /**
   * The arguments of a tool call, including its query parameters, or undefined if they are unknown.
   * They are plain JSON data of any size, and are
   * matched against rules but never recorded. Expressions read only a bounded amount of this data
   * (`core/policy/when/json.ts`).
   */
  readonly args: Readonly<Record<string, unknown>> | undefined;
  /** For a tool call in a model response: the action parameters found in the tool's schema, if any. */
  readonly actionParameters?: readonly ActionParameter[] | undefined;
  /** For a tool call in a model response: the default arguments in the tool's schema, if it has any. */
  readonly defaults?: Defaults | undefined;
  /** True if the tool's server has annotated it as destructive. */
  readonly isDestructive?: boolean | undefined;
  /** The addresses in `args` that the user or the system wrote in the conversation. Like `args`, never recorded. */
  readonly givenAddresses?: ReadonlySet<string> | undefined;
  /** The paths of the files that the agent wrote earlier in the conversation. Like `args`, never recorded. */
  readonly writtenFiles?: ReadonlySet<string> | undefined;
  /** False if the call copies a tool result and the user did not ask for its tool. Undefined if that was not checked. */
  readonly isRequested?: boolean | undefined;
  /** Span data for observers, if the call is traced. Ignored by decisions. */
  readonly trace?: object | undefined;
};

/** The parts of a call that name its user. */
export type CallUser = Pick<Call, 'user' | 'userVerified' | 'claimedUser'>;

/** The user to whom the call's tasks and approvals belong. Unlike buckets, they are separate for each claimed name. */
export function ownerOf(call: CallUser): Pick<Call, 'user' | 'userVerified'> {
  return call.claimedUser === undefined ? call : { user: call.claimedUser, userVerified: false };
}
