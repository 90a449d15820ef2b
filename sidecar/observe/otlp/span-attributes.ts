// The attributes of a call's span. They hold only names and numbers: no request or response text, path, user or
// session.

import type { Attributes } from '@opentelemetry/api';
import type { Call } from '../../../core/call/call.ts';
import { totalInputTokens } from '../../../core/call/counted-tokens.ts';
import { isRedacted } from '../../../core/call/tool-name.ts';
import { MICROS_PER_USD } from '../../../core/call/unit.ts';
import { policyLabel, type Violation } from '../../../core/denial/denial.ts';
import { announcedWait } from '../../../core/denial/retry-after.ts';
import { toAmountOf } from '../../../core/policy/value/amount.ts';
import {
  type AbandonedCall,
  type DecidedCall,
  guessedMicrosOf,
  type SettledCall,
} from '../../call/call-observer.ts';
import { cleanId } from '../../identity/identity.ts';
import type { Provider } from '../../protocol/providers.ts';
import { bindingOf, outcomeOf } from '../records/call-recorder.ts';
import { errorOf, known, operationOf, providerOf } from './gen-ai-names.ts';
import type { Transport } from './request-trace.ts';

/** Returns the span name and the attributes that do not depend on the call's outcome. */
export function describeCall(
  { id, call, waited }: AbandonedCall,
  transport: Transport,
  providers: readonly Provider[],
): { readonly name: string; readonly attributes: Attributes } {
  const attributes: Attributes = {
    'flyball.decision.id': id,
    'flyball.agent': call.agent,
    'flyball.held_ms': waited.heldMs,
  };
  set(attributes, 'flyball.owner_ms', waited.askedMs || undefined);
  if (!call.isFromModel) addServer(attributes, call, transport);
  const name =
    call.kind === 'LLM' ? addModel(attributes, call, providers) : addTool(attributes, call, transport);
  return { name, attributes };
}

/**
 * Adds the attributes of a decision. For an allowed call, `tightest` is the limit with the least remaining capacity.
 */
export function addDecision(
  attributes: Attributes,
  decided: DecidedCall,
  tightest: Violation | undefined,
): void {
  const denial = decided.denial ?? decided.shadow;
  attributes['flyball.outcome'] = outcomeOf(decided, denial !== undefined);
  const binding = bindingOf(denial, decided.waited, tightest);
  set(attributes, 'flyball.policy', binding && policyLabel(binding.policy));
  set(attributes, 'flyball.limit.name', binding?.limit);
  const violation = denial?.violations[0] ?? tightest;
  if (
    violation !== undefined &&
    violation.limit === binding?.limit &&
    policyLabel(violation.policy) === attributes['flyball.policy']
  )
    addLimitStatus(attributes, violation);
  set(attributes, 'flyball.reason', denial?.reason);
  set(attributes, 'flyball.retry_after_ms', decided.denial && announcedWait(decided.denial)?.ms);
  set(attributes, 'error.type', decided.denial?.reason);
  set(attributes, 'flyball.output_cap', decided.outputCap);
  if (decided.modelChange?.isShadow === false) attributes['flyball.asked_model'] = decided.modelChange.from;
}

/** Adds the attributes of a call whose caller disconnected before it was allowed or denied. */
export function addAbandonment(attributes: Attributes, { waited }: AbandonedCall): void {
  const binding = bindingOf(undefined, waited, undefined);
  attributes['flyball.outcome'] = 'aborted';
  attributes['error.type'] = 'aborted';
  set(attributes, 'flyball.policy', binding && policyLabel(binding.policy));
  set(attributes, 'flyball.limit.name', binding?.limit);
}

export function addSettlement(attributes: Attributes, settled: SettledCall): void {
  const { call, usage, spendMicros, status } = settled;
  set(attributes, 'error.type', errorOf(settled));
  if (status > 0 && 'http.request.method' in attributes) attributes['http.response.status_code'] = status;
  if (spendMicros !== undefined) attributes['flyball.cost_usd'] = spendMicros / MICROS_PER_USD;
  if (guessedMicrosOf(settled) > 0) attributes['flyball.price_guessed'] = true;
  if (usage === undefined || call.kind !== 'LLM') return;
  // The conventions count cached tokens as input.
  attributes['gen_ai.usage.input_tokens'] = totalInputTokens(usage);
  attributes['gen_ai.usage.output_tokens'] = usage.outputTokens;
  set(attributes, 'gen_ai.usage.cache_read.input_tokens', usage.cacheReadTokens || undefined);
  set(attributes, 'gen_ai.usage.cache_write.input_tokens', usage.cacheWriteTokens || undefined);
  set(attributes, 'gen_ai.response.model', known(cleanId(usage.model)));
  set(attributes, 'flyball.usage_estimated', settled.estimated || undefined);
}

function addLimitStatus(attributes: Attributes, { unit, quota, remaining }: Violation): void {
  attributes['flyball.limit.unit'] = unit;
  attributes['flyball.limit.quota'] = Number(toAmountOf(unit, quota));
  attributes['flyball.limit.remaining'] = Number(toAmountOf(unit, remaining));
}

function addServer(attributes: Attributes, call: Call, { upstream }: Transport): void {
  set(attributes, 'flyball.upstream', known(call.upstream));
  if (upstream === undefined) return;
  if (upstream.isStdio) {
    attributes['network.transport'] = 'pipe';
    return;
  }
  // A tool that runs inside the caller has no server.
  if (upstream.origin === '') return;
  const [, scheme, address = '', port] = /^(\w+):\/\/\[?(.*?)\]?(?::(\d+))?$/.exec(upstream.origin) ?? [];
  attributes['server.address'] = address;
  attributes['server.port'] = Number(port ?? (scheme === 'https' ? 443 : 80));
  attributes['http.request.method'] = call.method;
}

/** Adds the attributes of a model call, and returns the name of the span. */
function addModel(attributes: Attributes, call: Call, providers: readonly Provider[]): string {
  const operation = operationOf(call);
  const model = known(call.model);
  attributes['gen_ai.operation.name'] = operation;
  attributes['gen_ai.provider.name'] = providerOf(call, providers);
  set(attributes, 'gen_ai.request.model', model);
  set(attributes, 'gen_ai.request.max_tokens', call.maxOutputTokens || undefined);
  return model === undefined ? operation : `${operation} ${model}`;
}

/** Adds the attributes of any other call, and returns the name of the span. */
function addTool(attributes: Attributes, call: Call, transport: Transport): string {
  const isMcpTool =
    call.isNamedInBody || (call.kind === 'Tool' && !call.isFromModel && transport.upstream?.isStdio);
  const mcpMethod = isMcpTool ? 'tools/call' : transport.mcpMethod;
  set(attributes, 'mcp.method.name', mcpMethod);
  // A digest would give each id in a path a span name of its own.
  const isTool = isMcpTool || call.kind === 'Tool' || (mcpMethod === undefined && !isRedacted(call.tool));
  const tool = isTool ? known(call.tool) : undefined;
  if (tool === undefined) return mcpMethod ?? (call.method || 'HTTP');
  attributes['gen_ai.operation.name'] = 'execute_tool';
  attributes['gen_ai.tool.name'] = tool;
  return `${mcpMethod ?? 'execute_tool'} ${tool}`;
}

/** Sets an attribute unless its value is undefined, which would be exported as an empty attribute. */
function set(attributes: Attributes, name: string, value: string | number | boolean | undefined): void {
  if (value !== undefined) attributes[name] = value;
}
