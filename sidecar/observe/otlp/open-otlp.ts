// Starts the export to an OpenTelemetry collector if one is configured. Otherwise the rest of this folder is not
// loaded.

import type { OtlpSettings } from '../../../lib/runtime/otlp/otlp-settings.ts';
import type { CallObservation, OtlpContext, OtlpParts } from './otlp-context.ts';

/**
 * Starts the OTLP export. If no endpoint is configured, the recorder remains the only observer.
 * @throws Problem (INVALID) if a standard OTEL environment variable is invalid.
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
