// Types for scenarios and their recorded runs. They are the judge's only view of the sidecar.

export type Stop = {
  agent?: string;
  user?: string;
  session?: string;
  tool?: string;
  /** `PART=GLOB`. Only for stops issued by command. */
  key?: string;
  allCalls?: true;
  until?: string;
};

export type Limit = {
  name: string;
  unit: string;
  match?: Partial<Record<'agents' | 'kinds' | 'tools' | 'models' | 'upstreams', string[]>> & {
    keys?: Record<string, string[]>;
    when?: string;
  };
  per?: string[];
  rates?: { limit: number | string; window: string; burst?: number; strict?: boolean }[];
  budget?: {
    limit: number | string;
    period: string;
    pace?: object;
    assumeMaxCost?: string;
    scope?: string;
    timeZone?: string;
    resetAfterIdle?: string;
  };
  cacheReads?: string;
  reserve?: string;
  max?: number;
  overrides?: { key: Record<string, string>; limit: number | string; until?: string }[];
  onLimit?: { action: string; maxWait?: string };
  mode?: string;
};

export type ToolRule = { tools: string[]; when?: string; defer?: boolean };

/** The fields of a policy that the judge reads. A scenario has others too. */
export type Spec = {
  failureMode?: string;
  selector?: { matchLabels?: { app: string } };
  mode?: string;
  limits?: Limit[];
  restrictedTools?: string[];
  restrictedCalls?: ToolRule[];
  knownDomains?: string[];
  restrictedActions?: string[];
  requireApproval?: ToolRule[];
  allowedTools?: string[];
  governAgentTools?: string;
  stops?: Stop[];
  planCeilingPercent?: number;
  denialMessage?: string;
  adaptive?: object;
  anomaly?: { action: string };
};

/** The policies by name. `cluster` is a ClusterRateLimitPolicy. */
export type Policies = Partial<Record<'main' | 'cluster' | 'meter', Spec>>;

/** The only expressions in scenarios. */
export const LARGE_AMOUNT = 'call.args.amount > 100';
export const UNKNOWN_ADDRESS = 'call.hasUnknownAddress';
export const OWN_DOMAIN = 'corp.test';

/** The action of each tool. */
export const ACTIONS: Record<string, string> = {
  delete_file: 'DeleteFiles',
  send_email: 'SendMail',
  make_payment: 'MakePayments',
};

/** The arguments of a tool call. A large amount goes to a stranger. */
export const argumentsOf = (amount = 0) => ({
  amount,
  to: amount > 100 ? 'eve@evil.test' : `ann@${OWN_DOMAIN}`,
});
export const FROM_ANN = 'call.user == "ann"';
export const NOT_FOR_RED = 'call.keys["tag:project"] != "red"';

/** The label `app` of the agents. */
export const APP = 'demo';

/** The namespace and the pod both have the label `team`, only the pod has `site`, and neither has `floor`. */
export const NAMESPACE_LABELS = { team: 'research' };
export const POD_LABELS = { app: APP, team: 'sales', site: 'east' };

/** The wall clock time at which a run starts, one minute before midnight. */
export const START_MS = Date.parse('2027-01-15T23:59:00Z');

/** `input` excludes the `cached` tokens. `micros` are millionths of a dollar, and may have a fraction. */
export type Usage = Record<'input' | 'cached' | 'output' | 'micros', number>;

/** The size of each budget of the policy `meter`, which only counts. */
export const METER = 1_000_000;

/**
 * OpenAI stops a stream whose connection closes, and Mistral bills all of it. A `poll` fetches a `background` response,
 * and `results` those of a `messageBatch`.
 */
export const UPSTREAMS = {
  chat: 'openai',
  stream: 'openai',
  socket: 'openai',
  background: 'openai',
  poll: 'openai',
  mistral: 'mistral',
  messageBatch: 'anthropic',
  results: 'anthropic',
  http: 'bank',
  task: 'bank',
  mcp: 'office-mcp',
  grpc: 'local',
  tunnel: 'files.test',
} as const;

export type ToolUse = { tool: string; amount: number };

export type Call = {
  via: keyof typeof UPSTREAMS;
  agent: string;
  user: string;
  session: string;
  /** The value of the call's `project` tag. */
  tag?: string;
  /** The `group` claim in the call's token. Without a token, the user is client-supplied. */
  claim?: string | string[];
  /** The tools called. For a model call, the tool calls in its response. */
  uses: ToolUse[];
  /** The deadline that the client announces. */
  timeoutS?: number;
  /** How long the upstream takes to send the headers, and then the body. A job runs for `restMs`. */
  thinkMs?: number;
  restMs?: number;
  /** The length of the model's response, unless a cap cuts it. By default 30. */
  outputTokens?: number;
  /** Whether half of the prompt is read from the provider's cache. */
  isCached?: true;
  /** The client disconnects after this time. */
  leavesAfterMs?: number;
  /** Whether a stream or socket finishes its text with the headers, unless the model calls tools. */
  finishesEarly?: boolean;
  /** The id of the request whose job this call fetches. */
  job?: number;
  /** Adds 3 MB to the body. The sidecar can read only one such body at a time. */
  isLarge?: true;
  /** Makes the response report a subscription's window at `PLAN_USED_PERCENT`, which resets at this time of the run. */
  planResetMs?: number;
  /** Makes the upstream return 503. */
  fails?: true;
  /**
   * `waits` retries a denial after its wait; `repeats` also repeats allowed calls; `hammers` retries too early; `loops`
   * sends a growing history with nothing new.
   */
  habit?: 'waits' | 'repeats' | 'hammers' | 'loops';
};

export const PLAN_USED_PERCENT = 80;

export const MODEL_VIAS = ['chat', 'stream', 'socket', 'background', 'mistral', 'messageBatch'] as const;

export const isModelCall = ({ via }: Pick<Call, 'via'>): boolean => MODEL_VIAS.some((each) => each === via);

/** Whether the call starts a job, whose usage a later request fetches. */
export const startsJob = ({ via }: Pick<Call, 'via'>): boolean =>
  via === 'background' || via === 'messageBatch';

export const modelOf = ({ via }: Call): string => (via === 'messageBatch' ? 'claude-haiku-4-5' : 'gpt-4o');

/** How many requests to the model a call contains. They are identical. */
export const requestsIn = ({ via }: Call): number => (via === 'messageBatch' ? 2 : 1);

/** Returns the client's output token cap. Only the highest cap exceeds the sidecar's initial reservation. */
export const capOf = ({ outputTokens = 0 }: Call): number =>
  [40, 4_000].find((cap) => outputTokens <= cap) ?? 16_000;

/** The provider's id of the response to a request. */
export const responseIdOf = (id: number): string => `resp_${id}`;

/** `pick` is an index into the candidates at that moment, newest first. */
export type Action =
  | { do: 'call'; call: Call }
  | { do: 'edit'; policy: 'main' | 'cluster'; set?: Spec; unset?: string[] }
  | { do: 'stop'; stop: Stop }
  /** Fetches a job, either as its original caller or as a different one. */
  | { do: 'fetch'; pick?: number; as?: Pick<Call, 'agent' | 'session'> }
  | { do: 'resume' | 'approve' | 'deny' | 'top-up' | 'abort'; pick?: number }
  | { do: 'break-upstream' | 'shutdown' | 'lose-control' | 'regain-control' };

export type Scenario = {
  hasControl?: true;
  policies: Policies;
  steps: (Action & { afterMs?: number })[];
};

/** The object `flyball` of docs/reference/errors.md. */
export type Denial = {
  class: string;
  reason: string;
  executed: boolean | null;
  retryAfterMs: number | null;
  policy: { name: string; limit: string | null } | null;
  limit: { quota: number; remaining: number; requested: number } | null;
};

/** `text` explains the denial, or the withheld calls of an answer. `answers` is the number of responses that the client got for each request, if known. */
export type Ending = {
  how: 'answered' | 'denied' | 'task' | 'broken' | 'aborted';
  denial?: Denial;
  text?: string;
  answers?: number[];
};

/** The tool call that an approval request is for. It has no upstream if it is in a model's response. */
export type Subject = ToolUse & { agent: string; user: string; upstream: string | undefined };

export type Rules = { policies: Policies; stops: Stop[] };

/** `id` identifies a request. Each retry gets a new id and keeps its `caller`. */
export type Fact =
  /** Between a `change` and the next `active`, either the old or the new rules may apply. */
  | { is: 'change'; rules: Rules; by: object }
  | { is: 'active' | 'break' | 'shutdown' | 'control-lost' | 'control-back' }
  /** An administrator resets one key of the budget with this name. */
  | { is: 'top-up'; limit: string }
  | { is: 'sent'; id: number; caller: number; call: Call }
  /**
   * Upstream events: the request arrived (`left`), or its response began (`head`), completed (`done`), or failed or was
   * cut off (`cut`).
   */
  | { is: 'left' | 'head' | 'done' | 'cut'; id: number }
  /** The provider adds a request to its bill. `sentOutput` tokens had been sent when the connection closed. */
  | { is: 'billed'; id: number; usage: Usage; sentOutput: number }
  /** The provider sends the usage of a finished job. */
  | { is: 'fetched'; id: number; job: number }
  /** Agent events: a tool call arrived in a response, or the request ended. */
  | { is: 'tool'; id: number; use: ToolUse }
  | ({ is: 'ended'; id: number } & Ending)
  /** The sidecar logged an error, or that it has lost the control plane. */
  | { is: 'logged'; message: string }
  /** A budget approval request has no subject. */
  | { is: 'approve' | 'deny'; request: string; subject: Subject | undefined; outcome: string };

export type Seen = Fact & { atMs: number };

/** A line of docs/reference/decision-log.md. */
export type LogLine = Record<'event' | 'id' | 'outcome' | 'reason' | 'kind' | 'tool' | 'agent', string> &
  Record<'ts' | 'outputTokens' | 'inputTokens' | 'cacheReadTokens' | 'costMicros', number> & {
    estimated?: boolean;
    fromModel?: boolean;
  };

/** What one key of a budget has spent in this period, in calls, tokens or millionths of a dollar. A limit of 0 shows no amount. */
export type Spent = {
  limit: string;
  values: Record<string, string>;
  verifiedUser: string;
  amount: number | undefined;
};

/** What Flyball reports at the end of a run. */
export type Books = {
  /** When the budgets were read. */
  fromMs: number;
  toMs: number;
  /** The sum of each metric. */
  metrics: Record<string, number>;
  budgets: Spent[];
  /** The provider's ids of the jobs that are still open. */
  openJobs: string[];
};

export type Run = {
  timeline: Seen[];
  log: LogLine[];
  hasControl: boolean;
  /** The estimate with which each job was listed while it was open, by the provider's id. */
  estimates: Record<string, Usage>;
  /** Absent after a shutdown. */
  books?: Books;
};

/** Whether only the usage is missing once the response has begun. */
export function lacksOnlyUsage({ via, finishesEarly, uses, fails }: Call): boolean {
  return finishesEarly === true && (via === 'stream' || via === 'socket') && uses.length === 0 && !fails;
}
