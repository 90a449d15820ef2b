// A sidecar without policies. A standalone sidecar never starts in that state, so this file assembles one from as many
// real parts as possible.

import { Estimator } from '../../core/estimate/estimator.ts';
import { planPolicySet } from '../../core/policy/plan.ts';
import { createProvider } from '../../examples/provider/provider.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { createLifecycle } from '../../lib/runtime/lifecycle.ts';
import { createTelemetry } from '../../lib/runtime/telemetry.ts';
import { createDecisionIds } from '../../sidecar/call/decision-id.ts';
import { Governor } from '../../sidecar/call/governor.ts';
import { createMetrics } from '../../sidecar/call/metrics.ts';
import { HttpProxy } from '../../sidecar/front-ends/http/http-proxy.ts';
import type { ToolProtocol } from '../../sidecar/front-ends/http/tool-protocol.ts';
import { AgentRoster } from '../../sidecar/identity/agent-roster.ts';
import { openUserTokens } from '../../sidecar/identity/open-user-tokens.ts';
import { openLocalJobs } from '../../sidecar/jobs/open-jobs.ts';
import { createModelMeter } from '../../sidecar/protocol/meter/model-meter.ts';
import { ToolMeter } from '../../sidecar/protocol/meter/tool-meter.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { ownLimits } from '../../sidecar/steps/limits.ts';
import { RecordStore } from '../../sidecar/steps/record-store.ts';
import { openTasks } from '../../sidecar/tasks/open-tasks.ts';
import { createUpstream } from '../../sidecar/upstream/upstream.ts';
import { DIRECT } from '../direct-egress.ts';
import { startPrices } from '../prices.ts';
import { defaultSettings, WORKLOAD } from '../sidecar/defaults.ts';
import { SILENT } from '../silent-log.ts';
import type { Dialect } from './sdks.ts';
import { reachedBy, type World } from './world.ts';

/** The real proxy in front of one upstream. Its governor has no policies yet. */
export async function startProxy(dialect: string, url: URL, toolProtocols: readonly ToolProtocol[] = []) {
  const clock = createClock();
  const governor = new Governor({ maxBuckets: 100, maxKeysPerAgent: 100, maxChains: 100 }, clock);
  const service = PROVIDERS.find(({ name }) => name === dialect) ?? OTHER_SERVICE;
  const upstream = createUpstream(dialect, url, service, {
    timeouts: { connectMs: 1_000, headersMs: 10_000, bodyMs: 10_000 },
    cas: [],
    proxy: undefined,
  });
  const lifecycle = createLifecycle(clock);
  const metrics = createMetrics(createTelemetry(clock));
  const { prices } = startPrices();
  const proxy = new HttpProxy({
    access: { callers: 'any', agents: 'any', admins: 'any', servesCalls: true },
    withheld: new RecordStore(undefined, clock, SILENT),
    ...openTasks(defaultSettings(), undefined, {
      egress: DIRECT,
      clock,
      lifecycle,
      metrics,
      log: SILENT,
      state: { kind: 'memory', userFolder: undefined },
    }),
    ...openLocalJobs(
      { folder: undefined, prefix: '' },
      {
        governor,
        observer: { settled: () => undefined },
        metrics,
        onEvent: () => undefined,
        clock,
        lifecycle,
        log: SILENT,
      },
    ),
    toolProtocols,
    recordCapacityDenial: () => undefined,
    governor,
    steps: [ownLimits(governor)],
    clock,
    meter: createModelMeter(new Estimator(), prices),
    prices,
    tools: new ToolMeter(),
    observer: { decided: () => undefined, abandoned: () => undefined, settled: () => undefined },
    userTokens: {
      ...(await openUserTokens(defaultSettings(), {
        egress: DIRECT,
        clock,
        log: SILENT,
        signal: AbortSignal.abort(),
      })),
      withoutToken: undefined,
    },
    workload: WORKLOAD,
    log: SILENT,
    maxBodyBytes: 2 ** 20,
    memoryLimitBytes: 0,
    nextDecisionId: createDecisionIds(0).next,
    providers: PROVIDERS,
    upstreams: new Map([[dialect, upstream]]),
    roster: new AgentRoster(undefined),
    own: {
      about: () => ({}),
      limits: () => ({ limits: [] }),
      usage: () => ({}),
      decision: () => undefined,
      top: () => ({}),
    },
    signing: { awsSigning: 'verified', containers: 0 },
    headersTimeoutMs: 5_000,
    requestTimeoutMs: 10_000,
  });
  const port = await proxy.listen('127.0.0.1', 0);
  const close = async (): Promise<void> => {
    await proxy.close(0);
    await lifecycle.stop(0);
    governor.close();
    await upstream.dispatcher.destroy();
  };
  return { port, governor, close };
}

/** The real proxy with a governor that gets its first policies after the first response. */
export async function startWithoutPolicies(dialect: Dialect): Promise<World> {
  const provider = await createProvider();
  const url = new URL(dialect === 'openai' ? provider.openaiBaseUrl : provider.anthropicBaseUrl);
  const { port, governor, close } = await startProxy(dialect, url);
  return {
    port,
    reached: () => reachedBy(provider.meter.report()),
    meanwhile: async (tap) => {
      await tap.answered(1);
      governor.apply(planPolicySet([], { labels: {}, namespaceLabels: {} }, 1));
    },
    close: async () => {
      await close();
      await provider.close();
    },
  };
}
