// The performance targets, by the name of the ratio. A ratio without a target is printed for information only.

import { SAMPLES } from './apis/samples.ts';
import { TURN_APIS } from './turn/apis.ts';

/** A bound on a ratio. */
export type Target = { readonly kind: 'below' | 'at most' | 'at least'; readonly value: number };

/** Each API has the same target as a chat completion: the target for a plain call or for a stream. */
const OF_APIS = SAMPLES.map(({ name, pieces }): [string, Target] => [
  `${name.replace('-', '_')}_cpu_vs_undici`,
  { kind: 'at most', value: pieces.length > 1 ? 0.9 : 0.75 },
]);

const OF_TURNS = TURN_APIS.flatMap(({ name }): [string, Target][] => [
  [`turn_${name}_cpu_vs_envoy`, { kind: 'at most', value: 2 }],
  [`turn_${name}_cpu_vs_fastest_counting`, { kind: 'at most', value: 0.33 }],
  [`turn_${name}_6mb_vs_600kb`, { kind: 'at most', value: 10 }],
]);

export const TARGETS: Readonly<Record<string, Target>> = {
  ...Object.fromEntries([...OF_TURNS, ...OF_APIS]),
  cpu_per_call_vs_envoy: { kind: 'below', value: 1 },
  runaways_cpu_per_call_vs_envoy: { kind: 'below', value: 1 },
  cpu_per_call_vs_undici: { kind: 'at most', value: 0.75 },
  tls_cpu_per_call_vs_undici: { kind: 'at most', value: 0.6 },
  calls_per_second_c32_vs_undici: { kind: 'at least', value: 1.2 },
  p50_c1_vs_undici: { kind: 'at most', value: 0.95 },
  cpu_per_call_c1_vs_undici: { kind: 'at most', value: 0.95 },
  cpu_per_stream_vs_undici: { kind: 'at most', value: 0.9 },
  cpu_100kb_vs_undici: { kind: 'at most', value: 0.8 },
  idle_memory_vs_64_mib: { kind: 'at most', value: 1 },
  loaded_memory_vs_110_mib: { kind: 'at most', value: 1 },
  start_vs_200_ms: { kind: 'at most', value: 1 },
  capture_start_added_vs_70_ms: { kind: 'at most', value: 1 },
  capture_memory_added_vs_5_mib: { kind: 'at most', value: 1 },
  capture_http1_added_vs_400_us: { kind: 'at most', value: 1 },
  capture_http2_added_vs_400_us: { kind: 'at most', value: 1 },
  decision_vs_bare_loop: { kind: 'at most', value: 2 },
  decision_vs_rate_limiter_flexible: { kind: 'at most', value: 1 },
  bytes_surviving_a_decision: { kind: 'at most', value: 0.1 },
  ten_expressions_vs_decision: { kind: 'at most', value: 40 },
  dearest_expressions_vs_500_us: { kind: 'at most', value: 1 },
  custom_keys_cpu_vs_without: { kind: 'at most', value: 1.05 },
  mcp_cpu_per_call_vs_undici: { kind: 'at most', value: 1.25 },
  mcp_p50_c1_vs_undici: { kind: 'at most', value: 1.25 },
  grpc_check_per_second_vs_echo: { kind: 'at least', value: 0.85 },
  grpc_reserve_and_settle_per_second_vs_echo: { kind: 'at least', value: 0.85 },
  grpc_envoy_per_second_vs_echo: { kind: 'at least', value: 0.85 },
  first_event_added_vs_1_ms: { kind: 'at most', value: 1 },
  last_event_added_vs_1_ms: { kind: 'at most', value: 1 },
  longest_block_100kb_vs_5_ms: { kind: 'at most', value: 1 },
  longest_block_1mb_vs_5_ms: { kind: 'at most', value: 1 },
  longest_block_1mb_turns_vs_5_ms: { kind: 'at most', value: 1 },
  shared_call_cpu_vs_own: { kind: 'at most', value: 1.1 },
  policy_change_p99_vs_2_s: { kind: 'at most', value: 1 },
  policy_change_p99_busy_vs_2_s: { kind: 'at most', value: 1 },
  stop_last_byte_p99_vs_1_s: { kind: 'at most', value: 1 },
  stop_taken_p99_vs_1_s: { kind: 'at most', value: 1 },
  task_submit_p50_vs_5_ms: { kind: 'at most', value: 1 },
  enforced_p99_vs_2_s: { kind: 'at most', value: 1 },
  pod_start_added_vs_1_s: { kind: 'at most', value: 1 },
  operator_memory_vs_128_mib: { kind: 'at most', value: 1 },
  pod_sidecar_memory_vs_64_mib: { kind: 'at most', value: 1 },
};

/** Whether a value meets its target. */
export function isMet(target: Target, value: number): boolean {
  if (target.kind === 'below') return value < target.value;
  return target.kind === 'at most' ? value <= target.value : value >= target.value;
}
