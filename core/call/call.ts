// What an agent wants to do: who, what, and at what estimated cost.

/** LLM = a metered model call, Tool = a call known to be a tool call, HTTP = any other request. */
export const CALL_KINDS = ['LLM', 'Tool', 'HTTP'] as const;
export type CallKind = (typeof CALL_KINDS)[number];

/** What `per` may name. The value of a part for one call is a string; a missing one is UNKNOWN. */
export const KEY_PARTS = ['tenant', 'agent', 'user', 'session', 'tool', 'model', 'upstream', 'pod'] as const;
export type KeyPart = (typeof KEY_PARTS)[number];

/** The value of a key part that a call does not carry. It is limited like any other value. */
export const UNKNOWN = 'unknown';

/**
 * The model of a paid call that cannot be read: it could be any, so every limit on models applies to it. A caller who
 * names a model so gains nothing.
 */
export const UNREADABLE_MODEL = 'unreadable';

/** Arguments that were sent and cannot be read, known by identity: they could be any, so every rule on arguments applies. */
export const UNREADABLE_ARGS: NonNullable<Call['args']> = Object.freeze({});

/** Characters of the longest id. Longer ones that a caller gives are cut, and so share a bucket. */
export const MAX_ID_LENGTH = 256;

/** An id that may stand in a key as it is. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it excludes.
export const CLEAN_ID = /^[^\u0000-\u001f\u007f]{1,256}$/;

/** Characters of the longest path. */
export const MAX_PATH_LENGTH = 8_192;

/** An agent that another one began, as its client names both. `parent` is '' where the client leaves the main agent out. */
export type Subagent = {
  readonly id: string;
  readonly parent: string;
  /** 1 for one that the main agent began. The least that it can be, where its parent was not seen. */
  readonly depth: number;
};

/**
 * The attributes of one call. All strings are bounded and already cleaned by the protocol that parsed them.
 */
export type Call = {
  readonly kind: CallKind;
  /** Namespace. */
  readonly tenant: string;
  readonly agent: string;
  /** Whether the process was told of the agent; else a caller may have made the name up. */
  readonly agentListed: boolean;
  readonly user: string;
  /** Whether the user is proven: by a signed token, or because the process was started for this user alone. */
  readonly userVerified: boolean;
  /** Of an agent with all of its subagents: as the caller names it, else its run, else the pod. */
  readonly session: string;
  /** The id in the caller's base URL, if it has one. */
  readonly run?: string | undefined;
  /** Undefined for a main agent, and where the client does not say. */
  readonly subagent?: Subagent | undefined;
  /** The tool: for HTTP calls the first path segment behind the upstream; UNKNOWN for LLM calls. */
  readonly tool: string;
  /**
   * Every name under which this call could be known as a tool: all path segments of an HTTP call.
   * Restrictions and `match.tools` look at all of them, so that a prefix in the path opens no hole.
   */
  readonly toolNames: readonly string[];
  /** Of an MCP call over HTTP: the first path segment, which names its server. Its `toolNames` begin with the two of the tool itself. */
  readonly pathTool?: string | undefined;
  /** A model has asked for this tool, and the agent or the provider runs it: only the request is seen. Left out: false. */
  readonly isFromModel?: boolean;
  readonly model: string;
  /** Name of the upstream: openai, anthropic, or the name given by the user. */
  readonly upstream: string;
  readonly pod: string;
  /** HTTP method, '' for calls that are not HTTP. */
  readonly method: string;
  /** Path at the upstream, without query; '' for calls that are not HTTP. */
  readonly path: string;
  /** Input tokens as they are estimated before the call (p90); 0 for calls that are not of a model. */
  readonly inputTokens: number;
  /** The output cap that the caller set, over all choices; 0 where it set none. */
  readonly maxOutputTokens: number;
  /**
   * Arguments of a tool call: plain JSON data, as large as the message that carried it. Undefined where they are not
   * known. Matched, never recorded. What expressions look at is bounded by themselves (`core/policy/when/json.ts`).
   */
  readonly args: Readonly<Record<string, unknown>> | undefined;
  /** Where the call is traced: what its observers need for its span. No decision looks at it. */
  readonly trace?: object | undefined;
};
