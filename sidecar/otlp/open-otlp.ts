// The switch of the export to an OpenTelemetry collector. While it is off, nothing else of this folder is loaded.

import type { OtlpSettings } from '../../runtime/otlp/otlp-settings.ts';
import type { Observed, OtlpContext, OtlpParts } from './otlp-context.ts';

/** Without an endpoint that is the recorder alone. Throws a Problem (INVALID) for a standard variable that cannot be followed. */
export async function openOtlp(
  settings: OtlpSettings,
  parts: OtlpParts,
  context: OtlpContext,
): Promise<Observed> {
  const { otlpEndpoint } = settings;
  if (otlpEndpoint === undefined) return { observer: context.records.recorder };
  const { startExport } = await import('./start-export.ts');
  return startExport({ ...settings, otlpEndpoint }, parts, context);
}
