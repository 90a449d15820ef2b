// Parses a gRPC request into a call with its caller and cost, or collects all of its problems.

import { type Call, UNKNOWN, UNREADABLE_MODEL } from '../../../core/call/call.ts';
import {
  type CallCost,
  createModelCost,
  createRequestCost,
  LEARNED,
  type Metering,
  STRENGTHS,
  STRICT,
  TYPICAL,
} from '../../../core/call/cost.ts';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import { namesOfTool } from '../../../core/call/tool-name.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { isGuess, type Price } from '../../../core/prices/price.ts';
import { spendOf } from '../../../core/prices/spend.ts';
import { NAME } from '../../../lib/runtime/name-parsers.ts';
import { CallKind, type Call as CallMessage } from '../../../proto/gen/flyball/v1/call_pb.ts';
import type { WatchRequest } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import type { AgentRoster } from '../../identity/agent-roster.ts';
import { agentOf, cleanId, userOf } from '../../identity/identity.ts';
import type { UserProof } from '../../identity/prove-user.ts';
import type { VerifiedUser } from '../../identity/user-tokens.ts';
import type { ViewQuery } from '../../observe/views/limits-view.ts';
import type { MeteredTool } from '../../protocol/meter/tool-meter.ts';
import type { FieldProblems } from './field-problems.ts';
import type { GrpcContext } from './grpc-context.ts';
import type { ReservedAmounts } from './reservation.ts';

/** A parsed call that is ready for a decision. */
export type RequestedCall = Pick<DeclaredCost, 'cost' | 'metering'> & {
  readonly call: Call;
  readonly reserved: ReservedAmounts;
  /** See `CallRequest`. The cost of a model call follows from its tokens. */
  readonly isCostUndeclared: boolean;
  /** For a tool call: the meter that records its run time. */
  readonly tool: MeteredTool | undefined;
};

const KINDS: ReadonlyMap<number, Call['kind']> = new Map([
  [CallKind.LLM, 'LLM'],
  [CallKind.TOOL, 'Tool'],
  [CallKind.HTTP, 'HTTP'],
]);

/** The result of parsing a request. Field errors are added to the `problems` passed to the parser. */
export type ReadCall =
  | { readonly kind: 'read'; readonly requested: RequestedCall }
  | { readonly kind: 'invalid' }
  /** The request is well-formed, but its agent is not governed here, or its user is not accepted. */
  | { readonly kind: 'foreign-caller'; readonly problem: string };

/** The amounts that a caller declares for a call. Each is undefined if it is not given. */
type DeclaredAmounts = {
  readonly inputTokens: number | undefined;
  readonly maxOutputTokens: number | undefined;
  readonly computeMs: number | undefined;
  readonly costMicros: number | undefined;
  /** Whether the amounts are estimates. A call is never denied as too large based on an estimate. */
  readonly estimated: boolean;
};

/** The cost of a call, and how completely it is metered. `costMicros` is undefined if the price is unknown. */
type DeclaredCost = {
  readonly cost: CallCost;
  readonly metering: Metering;
  readonly costMicros: number | undefined;
};

const COUNTED: DeclaredCost = { cost: createRequestCost(), metering: 'complete', costMicros: undefined };

/** The dependencies for parsing a call. */
export type ReadingContext = Pick<GrpcContext, 'workload' | 'roster' | 'prices' | 'tools'> & {
  readonly userTokens: Pick<GrpcContext['userTokens'], 'withoutToken'>;
  readonly governor: Pick<GrpcContext['governor'], 'active' | 'toolFacts'>;
};

/** Parses the call of a request. The result is also `invalid` if `problems` already has entries. */
export function readCall(
  request: { readonly call?: CallMessage | undefined },
  context: ReadingContext,
  problems: FieldProblems,
  proof: UserProof,
): ReadCall {
  const { roster, prices, tools } = context;
  const message = request.call;
  if (message === undefined) {
    problems.add('call', 'is required; describe the call');
    return { kind: 'invalid' };
  }
  const kind = KINDS.get(message.kind);
  if (kind === undefined) problems.add('call.kind', 'is missing or unknown; must be LLM, TOOL or HTTP');
  checkNames(message, problems);
  const said = readAmounts(message, problems);
  if (kind === undefined || problems.found.length > 0) return { kind: 'invalid' };
  const problem = callerProblemOf(message.agent, proof, roster);
  if (problem !== undefined) return { kind: 'foreign-caller', problem };
  const verified = proof.kind === 'verified' ? proof : undefined;
  const call = context.governor.toolFacts.addTo(toCall(kind, message, context, { ...said, verified }));
  const tool = kind === 'Tool' ? tools.open(call.upstream, call.tool) : undefined;
  const price = kind === 'LLM' ? prices.of(call.model) : undefined;
  const { cost, metering, costMicros } = toDeclaredCost(kind, said, price, tool?.cost);
  const reserved = { inputTokens: said.inputTokens, outputTokens: said.maxOutputTokens, costMicros };
  const isCostUndeclared = kind !== 'LLM' && costMicros === undefined;
  const isPriceGuessed = said.costMicros === undefined && price !== undefined && isGuess(price, undefined);
  return {
    kind: 'read',
    requested: {
      call: isPriceGuessed ? { ...call, isPriceGuessed } : call,
      cost,
      metering,
      reserved,
      isCostUndeclared,
      tool,
    },
  };
}

/** Returns why this sidecar does not accept the user or the agent, or undefined if it does. `agent` may be empty. */
export function callerProblemOf(agent: string, proof: UserProof, roster: AgentRoster): string | undefined {
  if (proof.kind === 'refused') return proof.detail;
  return agent === '' ? undefined : roster.problemOf(agent);
}

function toCall(
  kind: Call['kind'],
  message: CallNames,
  context: ReadingContext,
  { verified, ...said }: DeclaredAmounts & { readonly verified?: VerifiedUser | undefined },
): Call {
  const { workload, governor, userTokens } = context;
  const tool = cleanId(message.tool);
  const { agent, agentAlias, agentListed } = agentOf(workload, givenText(message.agent));
  const named = { verifiedUser: verified?.user, said: givenText(message.user) };
  const { user, userVerified, claimedUser } = userOf(workload, named, userTokens.withoutToken);
  return {
    kind,
    tenant: workload.tenant,
    agent,
    agentAlias,
    agentListed,
    user,
    userVerified,
    claimedUser,
    session: cleanId(givenText(message.session) ?? workload.pod),
    tool,
    toolNames: tool === UNKNOWN ? NO_TOOLS : namesOfTool(tool),
    model: cleanId(message.model),
    upstream: cleanId(message.upstream),
    pod: workload.pod,
    keys: governor.active.readKeys?.({ claims: verified?.claims, tags: message.tags }),
    method: '',
    path: '',
    inputTokens: said.inputTokens ?? 0,
    maxOutputTokens: said.maxOutputTokens ?? 0,
    args: message.args,
  };
}

const NO_TOOLS: readonly string[] = [];

type CallNames = Pick<
  CallMessage,
  'agent' | 'user' | 'session' | 'tool' | 'model' | 'upstream' | 'args' | 'tags'
>;

function checkNames(message: CallMessage, problems: FieldProblems): void {
  if (message.agent !== '' && !NAME.test(message.agent)) problems.add('call.agent', NO_NAME);
  problems.checkText('call.user', message.user);
  problems.checkText('call.session', message.session);
  problems.checkText('call.tool', message.tool);
  problems.checkText('call.model', message.model);
  problems.checkText('call.upstream', message.upstream);
  problems.checkArguments('call.args', message.args);
  if (message.kind === CallKind.LLM && message.model === '')
    problems.add('call.model', 'is required for a call of kind LLM');
  if (message.kind === CallKind.TOOL && message.tool === '')
    problems.add('call.tool', 'is required for a call of kind TOOL');
  if (message.model === UNREADABLE_MODEL) problems.add('call.model', 'is a reserved name');
}

function readAmounts(message: CallMessage, problems: FieldProblems): DeclaredAmounts {
  return {
    inputTokens: problems.amount('call.input_tokens', message.inputTokens),
    maxOutputTokens: problems.amount('call.max_output_tokens', message.maxOutputTokens),
    computeMs: problems.amount('call.compute_ms', message.computeMs),
    costMicros: problems.amount('call.cost_micros', message.costMicros),
    estimated: message.estimated,
  };
}

/** Parses the selector of a Watch request. Undefined if the request could not be decoded. */
export function readQuery(
  request: WatchRequest | undefined,
  problems: FieldProblems,
  proof: UserProof,
): ViewQuery | undefined {
  if (request === undefined) return undefined;
  if (request.agent !== '' && !NAME.test(request.agent)) problems.add('agent', NO_NAME);
  problems.checkText('user', request.user);
  problems.checkText('session', request.session);
  return {
    agent: givenText(request.agent),
    verifiedUser: proof.kind === 'verified' ? proof.user : undefined,
    user: givenText(request.user),
    session: givenText(request.session),
  };
}

/** Treats an empty string as unset, for protobuf fields without explicit presence. */
function givenText(text: string): string | undefined {
  return text === '' ? undefined : text;
}

const NO_NAME = 'must consist of at most 63 letters, digits, ".", "_" and "-"';

/** A placeholder call, used to record a request that could not be parsed. */
export function unreadCall(context: ReadingContext): Call {
  return toCall('HTTP', NO_NAMES, context, NO_AMOUNTS);
}

const NO_NAMES = { agent: '', user: '', session: '', tool: '', model: '', upstream: '', tags: {} };

const NO_AMOUNTS: DeclaredAmounts = {
  inputTokens: undefined,
  maxOutputTokens: undefined,
  computeMs: undefined,
  costMicros: undefined,
  estimated: false,
};

/**
 * Returns the cost of a call: one request, one concurrency slot and the declared amounts. For a tool call, the cost
 * from `tool` is added. A model call that does not declare its tokens cannot be metered.
 */
function toDeclaredCost(
  kind: Call['kind'],
  declared: DeclaredAmounts,
  price: Price | undefined,
  tool: CallCost | undefined,
): DeclaredCost {
  if (declaresNothing(declared)) {
    if (tool !== undefined) return { ...COUNTED, cost: tool };
    return kind === 'LLM' ? { ...COUNTED, metering: 'unreadable' } : COUNTED;
  }
  const estimate = toEstimate(declared);
  const spend =
    declared.costMicros === undefined ? price && spendOf(price, estimate) : toExactSpend(declared);
  const cost = withTool(createModelCost(estimate, spend), declared.computeMs, tool);
  return { cost, metering: meteringOf(kind, declared, spend !== undefined), costMicros: spend?.learned };
}

function declaresNothing({ inputTokens, maxOutputTokens, computeMs, costMicros }: DeclaredAmounts): boolean {
  return (inputTokens ?? maxOutputTokens ?? computeMs ?? costMicros) === undefined;
}

/** Adds the cost of one tool call and its compute time. If no compute time was declared, the expected time is used. */
function withTool(model: CallCost, computeMs: number | undefined, tool: CallCost | undefined): CallCost {
  if (computeMs === undefined && tool === undefined) return model;
  const cost = Array.from(model);
  for (const block of STRENGTHS) {
    for (const unit of [UNIT_INDEX.ToolCalls, UNIT_INDEX.ComputeSeconds])
      cost[block + unit] = tool?.[block + unit] ?? 0;
  }
  if (computeMs !== undefined) {
    for (const block of [LEARNED, STRICT, TYPICAL]) cost[block + UNIT_INDEX.ComputeSeconds] = computeMs;
  }
  return cost;
}

function meteringOf(kind: Call['kind'], declared: DeclaredAmounts, hasSpend: boolean): Metering {
  if (kind !== 'LLM') return 'complete';
  if (declared.inputTokens === undefined || declared.maxOutputTokens === undefined) return 'unreadable';
  return hasSpend ? 'complete' : 'without-price';
}

function toEstimate({ inputTokens = 0, maxOutputTokens = 0, estimated }: DeclaredAmounts): TokenEstimate {
  const declared = { input: inputTokens, cacheReads: 0, output: maxOutputTokens };
  const known = { input: estimated ? 0 : inputTokens, cacheReads: 0, output: 0 };
  return {
    learned: declared,
    typical: declared,
    strict: declared,
    known,
    prompt: known,
    outputBounded: !estimated,
  };
}

function toExactSpend({ costMicros = 0, estimated }: DeclaredAmounts): ReturnType<typeof spendOf> {
  const known = estimated ? 0 : costMicros;
  return {
    learned: costMicros,
    typical: costMicros,
    strict: costMicros,
    knownLearned: known,
    knownStrict: known,
  };
}
