// Decisions and settlements for the tests of the decision log.

import type { Call } from '../../../../core/call/call.ts';
import type { Denial, Violation } from '../../../../core/denial/denial.ts';
import { NO_WAIT } from '../../../../sidecar/call/waited.ts';
import type { DecisionRecord, SettlementRecord } from '../../../../sidecar/observe/records/log-line.ts';

export const CALL: Call = {
  kind: 'LLM',
  tenant: 'agents',
  agent: 'reviewer',
  user: 'ann@example.com',
  userVerified: false,
  agentListed: true,
  session: 's-1',
  tool: 'unknown',
  toolNames: ['v1', 'chat'],
  model: 'gpt-4o',
  upstream: 'openai',
  pod: 'reviewer-7d5b9c',
  method: '',
  path: '',
  inputTokens: 0,
  maxOutputTokens: 0,
  args: undefined,
};

export const VIOLATION: Violation = {
  policy: { namespace: 'agents', name: 'code-review', revision: 3 },
  limit: 'tokens-per-user',
  unit: 'TotalTokens',
  per: ['user', 'model'],
  quota: 10_000,
  windowSeconds: 3_600,
  remaining: 12,
  requested: 500,
};

export const DENIAL: Denial = {
  class: 'THROTTLED',
  reason: 'TOKEN_RATE_EXCEEDED',
  waitMs: 7_412,
  violations: [VIOLATION],
  detail: 'tokens are used up',
};

export function decisionOf(id: string, change: Partial<DecisionRecord> = {}): DecisionRecord {
  return {
    id,
    wallMs: 1_764_000_000_000,
    revision: 12,
    outcome: 'allow',
    call: CALL,
    denial: undefined,
    tightest: VIOLATION,
    waited: NO_WAIT,
    ...change,
  };
}

export function settlementOf(id: string, change: Partial<SettlementRecord> = {}): SettlementRecord {
  return {
    id,
    wallMs: 1_764_000_000_900,
    outcome: 'ok',
    status: 200,
    reason: undefined,
    usage: { inputTokens: 812, cacheReadTokens: 100, cacheWriteTokens: 7, outputTokens: 120 },
    costMicros: 1_234,
    estimated: false,
    durationMs: 843,
    origin: 'upstream',
    ...change,
  };
}
