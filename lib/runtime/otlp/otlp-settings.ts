// The settings for exporting to an OpenTelemetry collector. No OTEL_ variable enables the export, because under
// `flyball run` those variables belong to the agent.

import { credentialUrls, oneOf, type SettingParser, url } from '../setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../settings.ts';

/** A number from 0 to 1. */
export function ratio(): SettingParser<number> {
  const hint = 'a number from 0 to 1, such as 0.01';
  return {
    form: 'RATIO',
    hint,
    secret: false,
    parse: (text) =>
      /^(?:\d+\.?\d*|\.\d+)(?:e-\d+)?$/i.test(text) && Number(text) <= 1
        ? { kind: 'valid', value: Number(text) }
        : { kind: 'invalid', problem: `is not a valid ratio; expected ${hint}` },
  };
}

/** Parses the base URL to which `/v1/traces` and `/v1/metrics` are appended. */
function collectorUrl(): SettingParser<URL> {
  const inner = url('http://localhost:4318');
  return {
    ...inner,
    parse: (text) => {
      const parsed = inner.parse(text);
      if (parsed.kind === 'invalid') return parsed;
      if (parsed.value.search !== '' || parsed.value.hash !== '')
        return {
          kind: 'invalid',
          problem: 'must not contain a query or a fragment; set API keys in OTEL_EXPORTER_OTLP_HEADERS',
        };
      return /\/v1\/(?:traces|metrics)\/?$/.test(parsed.value.pathname)
        ? {
            kind: 'invalid',
            problem:
              'is the URL of a single signal; omit /v1/traces and /v1/metrics, which are appended automatically',
          }
        : parsed;
    },
  };
}

export const OTLP_SETTINGS = {
  otlpEndpoint: {
    flag: '--otlp-endpoint',
    env: 'FLYBALL_OTLP_ENDPOINT',
    parser: credentialUrls(collectorUrl()),
    doc: 'Export traces and metrics to this OpenTelemetry collector, by OTLP over HTTP (usually port 4318). See docs/guides/opentelemetry.md.',
  },
  otlpSignals: {
    flag: '--otlp-signals',
    env: 'FLYBALL_OTLP_SIGNALS',
    parser: oneOf(['all', 'traces', 'metrics']),
    default: 'all',
    doc: 'Which signals are exported to the collector.',
  },
  traceRatio: {
    flag: '--trace-ratio',
    env: 'FLYBALL_TRACE_RATIO',
    parser: ratio(),
    doc: "The fraction of calls to trace, among those that have no traceparent header. A call with that header follows its caller's sampling decision. The default comes from OTEL_TRACES_SAMPLER, or is 1.",
  },
} as const satisfies SettingsTable;

export type OtlpSettings = SettingsOf<typeof OTLP_SETTINGS>;
