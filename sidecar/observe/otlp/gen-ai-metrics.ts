// The client metrics defined by the OpenTelemetry semantic conventions for generative AI. They cover every allowed
// model call, whether or not it is sampled.

import { totalInputTokens } from '../../../core/call/counted-tokens.ts';
import { createInstruments, type Instruments, type MetricsTable } from '../../../lib/runtime/instruments.ts';
import type { Telemetry } from '../../../lib/runtime/telemetry.ts';
import type { CallObserver, SettledCall } from '../../call/call-observer.ts';
import type { Provider } from '../../protocol/providers.ts';
import { errorOf, known, OPERATIONS, operationOf, providerOf } from './gen-ai-names.ts';

const CALL_LABELS = {
  'gen_ai.operation.name': OPERATIONS,
  'gen_ai.provider.name': 'open',
  'gen_ai.request.model': 'open',
  'gen_ai.response.model': 'open',
} as const;

/** Names, units and buckets follow the semantic conventions. */
const METRICS = {
  tokens: {
    name: 'gen_ai.client.token.usage',
    type: 'histogram',
    unit: '{token}',
    labels: { ...CALL_LABELS, 'gen_ai.token.type': ['input', 'output'] },
    buckets: Array.from({ length: 14 }, (_, at) => 4 ** at),
    doc: 'Number of input and output tokens used',
  },
  duration: {
    name: 'gen_ai.client.operation.duration',
    type: 'histogram',
    unit: 'seconds',
    labels: { ...CALL_LABELS, 'error.type': 'open' },
    buckets: Array.from({ length: 14 }, (_, at) => 0.01 * 2 ** at),
    doc: 'GenAI operation duration',
  },
} as const satisfies MetricsTable;

export class GenAiMetrics implements CallObserver {
  readonly #metrics: Instruments<typeof METRICS>;
  readonly #providers: readonly Provider[];

  constructor(telemetry: Telemetry, providers: readonly Provider[]) {
    this.#metrics = createInstruments(METRICS, telemetry);
    this.#providers = providers;
  }

  decided(): void {}

  abandoned(): void {}

  /** Estimated tokens are omitted, because the conventions require reported counts. */
  settled(settled: SettledCall): void {
    const { call, usage } = settled;
    if (call.kind !== 'LLM' || settled.isDeferred) return;
    const { duration, tokens } = this.#metrics;
    const operation = operationOf(call);
    const labels = {
      'gen_ai.operation.name': operation,
      'gen_ai.provider.name': providerOf(call, this.#providers),
      'gen_ai.request.model': known(call.model) ?? '',
      'gen_ai.response.model': usage?.model ?? '',
      'error.type': errorOf(settled) ?? '',
      'gen_ai.token.type': 'input' as 'input' | 'output',
    };
    duration.at(labels).record(settled.durationMs / 1_000);
    if (usage === undefined || settled.estimated) return;
    tokens.at(labels).record(totalInputTokens(usage));
    if (operation === 'embeddings') return;
    labels['gen_ai.token.type'] = 'output';
    tokens.at(labels).record(usage.outputTokens);
  }
}
