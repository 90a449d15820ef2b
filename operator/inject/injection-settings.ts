// The settings that an installation applies to every injected sidecar.

import type { ProviderAddress } from '../../lib/agent-env/base-urls.ts';
import { OTLP_SETTINGS } from '../../lib/runtime/otlp/otlp-settings.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { count, oneOf, string, urls } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';
import { quantity } from './quantity.ts';

export const INJECTION_SETTINGS = {
  image: {
    flag: '--sidecar-image',
    env: 'FLYBALL_SIDECAR_IMAGE',
    parser: string('IMAGE'),
    doc: 'Image of injected sidecars. Its entrypoint is flyball.',
  },
  imagePullPolicy: {
    flag: '--sidecar-pull-policy',
    env: 'FLYBALL_SIDECAR_PULL_POLICY',
    parser: oneOf(['IfNotPresent', 'Always', 'Never']),
    default: 'IfNotPresent',
    doc: 'The pull policy of the sidecar image.',
  },
  control: {
    flag: '--sidecar-control',
    env: 'FLYBALL_SIDECAR_CONTROL',
    parser: urls('https://flyball.flyball.svc:15590'),
    doc: 'The URL at which injected sidecars reach the control plane.',
  },
  uid: {
    flag: '--sidecar-uid',
    env: 'FLYBALL_SIDECAR_UID',
    parser: count(1, 2 ** 31 - 1),
    default: '15580',
    doc: "User id of injected sidecars. Agent containers should not use the same id. On OpenShift, the id comes from the namespace's range.",
  },
  cpu: {
    flag: '--sidecar-cpu',
    env: 'FLYBALL_SIDECAR_CPU',
    parser: quantity(),
    default: '50m',
    doc: 'The CPU request of an injected sidecar.',
  },
  cpuLimit: {
    flag: '--sidecar-cpu-limit',
    env: 'FLYBALL_SIDECAR_CPU_LIMIT',
    parser: quantity(),
    doc: 'The CPU limit of an injected sidecar. By default, the sidecar gets a CPU limit only if all other containers of the pod have CPU limits. See docs/kubernetes/sidecars.md#cpu-and-memory-of-sidecars.',
  },
  memory: {
    flag: '--sidecar-memory',
    env: 'FLYBALL_SIDECAR_MEMORY',
    parser: quantity(),
    default: '128Mi',
    doc: 'The memory request of an injected sidecar.',
  },
  memoryLimit: {
    flag: '--sidecar-memory-limit',
    env: 'FLYBALL_SIDECAR_MEMORY_LIMIT',
    parser: quantity(),
    default: '512Mi',
    doc: 'The memory limit of an injected sidecar. A sidecar that exceeds it is killed and restarted.',
  },
  capture: {
    flag: '--sidecar-capture',
    env: 'FLYBALL_SIDECAR_CAPTURE',
    parser: oneOf(['auto', 'off', 'hooks', 'all'] as const),
    default: 'auto',
    doc: 'How sidecars intercept the calls of programs that ignore variables such as OPENAI_BASE_URL. With auto, they intercept only in containers that run a known agent. The annotation flyball.dev/capture overrides this setting for a pod. See docs/guides/agents-and-providers.md#capture-in-a-pod.',
  },
  agentNames: {
    flag: '--sidecar-agent-names',
    env: 'FLYBALL_SIDECAR_AGENT_NAMES',
    parser: oneOf(['stable', 'per-run'] as const),
    default: 'stable',
    doc: 'How to name the agent of a workload with a generated name, such as the Job report-x7k2p. With stable, all runs of the workload count as one agent. With per-run, each run is a separate agent. See docs/reference/pods.md#agent-names.',
  },
  lateContainers: {
    flag: '--sidecar-late-containers',
    env: 'FLYBALL_SIDECAR_LATE_CONTAINERS',
    parser: oneOf(['govern', 'skip'] as const),
    default: 'govern',
    doc: "Whether to govern containers that are added to a pod after its sidecar, for example by Dapr's webhook.",
  },
  startupWait: {
    flag: '--sidecar-startup-wait',
    env: 'FLYBALL_SIDECAR_STARTUP_WAIT',
    parser: oneOf(['probe', 'hook'] as const),
    default: 'probe',
    doc: "What makes a pod's containers wait until the sidecar is ready: a startup probe or a postStart hook. See docs/reference/pods.md#startup.",
  },
  otlpEndpoint: {
    ...OTLP_SETTINGS.otlpEndpoint,
    flag: '--sidecar-otlp-endpoint',
    env: 'FLYBALL_SIDECAR_OTLP_ENDPOINT',
    doc: 'The OpenTelemetry collector to which injected sidecars export. The operator sends its own metrics there too. See docs/guides/opentelemetry.md.',
  },
  otlpSignals: {
    ...OTLP_SETTINGS.otlpSignals,
    flag: '--sidecar-otlp-signals',
    env: 'FLYBALL_SIDECAR_OTLP_SIGNALS',
  },
  traceRatio: {
    ...OTLP_SETTINGS.traceRatio,
    flag: '--sidecar-trace-ratio',
    env: 'FLYBALL_SIDECAR_TRACE_RATIO',
    doc:
      'The fraction of calls that injected sidecars trace; by default all. The fraction does not apply to ' +
      'calls with a traceparent header.',
  },
} as const satisfies SettingsTable;

type ParsedSettings = SettingsOf<typeof INJECTION_SETTINGS>;

/** Validated sidecar injection settings. */
export type InjectionSettings = ParsedSettings & {
  readonly [Name in 'image' | 'control']: NonNullable<ParsedSettings[Name]>;
} & {
  /** The providers whose base URLs are pointed at the sidecar. */
  readonly providers: readonly ProviderAddress[];
};

/**
 * Validates the injection settings.
 *
 * @throws Problem (INVALID) if a setting is missing or invalid.
 */
export function toInjectionSettings(
  settings: ParsedSettings,
  providers: readonly ProviderAddress[],
): InjectionSettings {
  const { image, control } = settings;
  if (image === undefined) throw new Problem('INVALID', 'missing sidecar image: pass --sidecar-image IMAGE');
  if (control === undefined)
    throw new Problem('INVALID', 'missing control plane address: pass --sidecar-control URL');
  if (control.some(({ protocol }) => protocol !== 'https:'))
    throw new Problem('INVALID', '--sidecar-control must be an https:// URL');
  return { ...settings, image, control, providers };
}
