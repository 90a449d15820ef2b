// Decides which requests are traced.

import { ROOT_CONTEXT, type SpanContext, TraceFlags } from '@opentelemetry/api';
import { SamplingDecision, TraceIdRatioBasedSampler } from '@opentelemetry/sdk-trace';
import { ratio } from '../../../lib/runtime/otlp/otlp-settings.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { oneOf } from '../../../lib/runtime/setting-parsers.ts';
import { readSettings, type SettingRow } from '../../../lib/runtime/settings.ts';

/** Decides whether a trace is sampled. `parent` is undefined for a trace that starts in the sidecar. */
export type Sampler = (traceId: string, parent: SpanContext | undefined) => boolean;

const PARENT_BASED = 'parentbased_';
const ROOTS = ['always_on', 'always_off', 'traceidratio'];

const NAME = {
  env: 'OTEL_TRACES_SAMPLER',
  parser: oneOf([...ROOTS, ...ROOTS.map((root) => PARENT_BASED + root)]),
  default: 'parentbased_always_on',
  doc: 'The trace sampler.',
};
const RATIO = { env: 'OTEL_TRACES_SAMPLER_ARG', parser: ratio(), default: '1', doc: 'The sampling ratio.' };

/**
 * Returns a parent-based sampler if `givenRatio` is set. Otherwise returns the sampler configured by the standard OTEL
 * environment variables.
 * @throws Problem (INVALID) if the configured sampler is not supported.
 */
export function chooseSampler(givenRatio: number | undefined, env: NodeJS.ProcessEnv): Sampler {
  if (givenRatio !== undefined) return createSampler(givenRatio, true);
  const name = readVariable(NAME, env);
  const share = name.endsWith('traceidratio') ? readVariable(RATIO, env) : Number(name.endsWith('always_on'));
  return createSampler(share, name.startsWith(PARENT_BASED));
}

function readVariable<T>(row: SettingRow<T> & { readonly default: string }, env: NodeJS.ProcessEnv): T {
  const source = { flag: new Map(), env: { get: (name: string) => env[name]?.trim().toLowerCase() } };
  const read = readSettings({ value: row }, source);
  if (read.kind === 'invalid')
    throw new Problem('INVALID', `${read.problems.join('; ')}. Alternatively, set --trace-ratio`);
  return read.settings.value;
}

function createSampler(share: number, followsParent: boolean): Sampler {
  const byRatio = new TraceIdRatioBasedSampler(share);
  return (traceId, parent) =>
    followsParent && parent !== undefined
      ? (parent.traceFlags & TraceFlags.SAMPLED) !== 0
      : byRatio.shouldSample(ROOT_CONTEXT, traceId).decision === SamplingDecision.RECORD_AND_SAMPLED;
}
