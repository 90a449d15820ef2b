// A real sidecar in front of a mock provider, both in this process and on free ports.

import type { PolicyLoad, PolicySource } from '../../core/policy/policy-source.ts';
import type { Warning } from '../../core/view/limit-status.ts';
import { createProvider, type Provider, type ProviderOptions } from '../../examples/provider/provider.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { Workload } from '../../sidecar/identity/identity.ts';
import { type Provider as ModelProvider, PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { type Sidecar, startSidecar } from '../../sidecar/start/sidecar.ts';
import type { SidecarParts } from '../../sidecar/start/sidecar-parts.ts';
import { NO_STATE } from '../../sidecar/state/open-state.ts';
import { SILENT } from '../silent-log.ts';
import { createTextSource } from '../text-source.ts';
import { testClock } from '../time/test-clock.ts';
import { defaultSettings, WORKLOAD } from './defaults.ts';

export type GovernedOptions = {
  /** YAML policy documents (see `policyOf`) or a policy source. Undefined for a sidecar with `settings.control`. */
  readonly policies: string | PolicySource | undefined;
  readonly policiesChanged?: (load: PolicyLoad, revision: number) => void;
  readonly onEvent?: SidecarParts['onEvent'];
  /** Overrides the default components. With `userFolder`, the sidecar saves its state there. */
  readonly parts?: Partial<SidecarParts>;
  /** Logs nothing by default. */
  readonly log?: Log;
  readonly provider?: ProviderOptions;
  /** Overrides the default providers. */
  readonly providers?: readonly ModelProvider[];
  readonly settings?: Partial<SidecarSettings>;
  /** Overrides the caller identity from `defaults.ts`. */
  readonly workload?: Partial<Workload>;
  /** Extra upstreams, as paths on the mock provider: `{ mail: '/tools' }`. */
  readonly upstreams?: Readonly<Record<string, string>>;
};

export type Governed = {
  readonly provider: Provider;
  readonly sidecar: Sidecar;
  /** `http://127.0.0.1:PORT` of the sidecar. */
  readonly url: string;
  readonly openaiBaseUrl: string;
  readonly anthropicBaseUrl: string;
  readonly geminiBaseUrl: string;
  /** Every warning so far, oldest first. */
  readonly warnings: readonly Warning[];
  /** The user-facing runaway messages, oldest first. */
  readonly runaways: readonly string[];
  /** Replaces the policies, like a reload of the policy folder. Works only if they were passed as a string. */
  change(policies: string): void;
  /** The metrics as text. */
  metrics(): Promise<string>;
  close(): Promise<void>;
};

/** An unreachable upstream: nothing listens on port 1. */
export const DEAD_UPSTREAM = new URL('http://127.0.0.1:1/');

/** Builds a policy named `test` from these limits, each in YAML flow style. `rest` is appended to its spec. */
export function policyOf(limits: readonly string[], rest = ''): string {
  return `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: test}\nspec:\n  limits:\n${limits.map((limit) => `  - ${limit}\n`).join('')}${rest}`;
}

/** Starts the mock provider and the sidecar, in virtual time if the test has called `useVirtualTime`. */
export async function startGoverned(options: GovernedOptions): Promise<Governed> {
  const clock = testClock();
  const provider = await createProvider({
    sleep: (waitMs, signal) => sleep(clock, waitMs, { signal }),
    ...options.provider,
  });
  const given = options.policies;
  const text = createTextSource(typeof given === 'string' ? given : '');
  const warnings: Warning[] = [];
  const runaways: string[] = [];
  const named = Object.entries(options.upstreams ?? {}).map(
    ([name, path]) => [name, new URL(provider.url + path)] as const,
  );
  const state = options.parts?.userFolder === undefined ? NO_STATE : undefined;
  const sidecar = await startSidecar(
    { ...defaultSettings(), port: 0, healthPort: 0, grace: 2_000, state, ...options.settings },
    {
      version: '0.0.0',
      clock,
      source: typeof given === 'string' ? text : given,
      workload: { ...WORKLOAD, ...options.workload },
      log: options.log ?? SILENT,
      providers: options.providers ?? PROVIDERS,
      upstreams: new Map([
        ['openai', new URL(provider.openaiBaseUrl)],
        ['anthropic', new URL(provider.anthropicBaseUrl)],
        ['gemini', new URL(provider.geminiBaseUrl)],
        ...named,
      ]),
      onEvent: (event) => {
        if (event.kind === 'limit-warning') warnings.push(event.warning);
        if (event.kind === 'runaway') runaways.push(event.sentences);
        if (event.kind === 'policies-changed') options.policiesChanged?.(event.load, event.revision);
        options.onEvent?.(event);
      },
      ...options.parts,
    },
  ).catch(async (error: unknown) => {
    await provider.close();
    throw error;
  });
  const url = `http://127.0.0.1:${sidecar.port}`;
  return {
    provider,
    sidecar,
    url,
    openaiBaseUrl: `${url}/openai/v1`,
    anthropicBaseUrl: `${url}/anthropic`,
    geminiBaseUrl: `${url}/gemini`,
    warnings,
    runaways,
    change: (policies) => text.set(policies),
    metrics: async () => (await fetch(`http://127.0.0.1:${sidecar.healthPort}/metrics`)).text(),
    close: async () => {
      await sidecar.close();
      await provider.close();
    },
  };
}
