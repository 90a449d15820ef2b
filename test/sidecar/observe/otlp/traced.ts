// A sidecar that exports to a collector, in front of the mock provider. Everything is stopped when the test ends.

import { onTestFinished, vi } from 'vitest';
import { type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { startCollector } from './collectors.ts';
import { type Exported, readExported } from './exported.ts';

export const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
export const CALLER_ID = '00f067aa0ba902b7';
export const TRACEPARENT = `00-${TRACE_ID}-${CALLER_ID}-01`;

export const ROOMY = policyOf(['{name: calls, unit: Requests, rates: [{limit: 1M, window: 744h}]}']);

/** Long timeouts, so that no export is lost if the machine stalls. */
export const PATIENT = { OTEL_EXPORTER_OTLP_TIMEOUT: '60000', OTEL_METRIC_EXPORT_INTERVAL: '3600000' };

/** Sets environment variables for the rest of the test. */
export function setVariables(variables: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** `finish` closes the sidecar, and resolves to what it has exported. */
export async function startTraced(
  options: Partial<GovernedOptions> = {},
  variables: Readonly<Record<string, string>> = {},
) {
  setVariables({ ...PATIENT, ...variables });
  const collector = await startCollector();
  const settings = { otlpEndpoint: collector.url, grace: 60_000, ...options.settings };
  const governed = await startGoverned({ policies: ROOMY, ...options, settings });
  onTestFinished(() => governed.close());
  const finish = async (): Promise<Exported> => {
    await governed.sidecar.close();
    return readExported(await collector.finish());
  };
  return { ...governed, finish };
}
