// Starts the export to an OpenTelemetry collector if one is configured. Otherwise the rest of this folder is not
// loaded.

import type { OtlpSettings } from '../../../lib/runtime/otlp/otlp-settings.ts';
import type { CallObservation, OtlpContext, OtlpParts } from './otlp-context.ts';

/**
 * Without an endpoint, the recorder is the only observer. Throws a Problem (INVALID) for an unusable standard variable.
 */
export async function openOtlp(
  settings: OtlpSettings,
  parts: OtlpParts,
  context: OtlpContext,
): Promise<CallObservation> {
  const { otlpEndpoint } = settings;
  if (otlpEndpoint === undefined) return { observer: context.records.recorder };
  const { startExport } = await import('./start-export.ts');
  return startExport({ ...settings, otlpEndpoint }, parts, context);
}
