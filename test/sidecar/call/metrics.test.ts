import { describe, expect, it } from 'vitest';
import { observeProcess } from '../../../lib/runtime/instruments.ts';
import type { MetricDefinition } from '../../../lib/runtime/metric-definition.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { createMetrics, METRICS, toStatusClass } from '../../../sidecar/call/metrics.ts';
import { parsePrometheusText } from '../../lib/runtime/prometheus-text.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

const DEFINITIONS: readonly MetricDefinition[] = Object.values(METRICS);

describe('the metric definitions', () => {
  it.each(DEFINITIONS)('follow Prometheus naming conventions: $name', ({ name, type, unit, doc }) => {
    expect(name).toMatch(/^flyball_[a-z]+(_[a-z]+)*$/);
    expect(name.endsWith('_total')).toBe(type === 'counter');
    expect(unit === '' || name.replace(/_total$/, '').endsWith(`_${unit}`)).toBe(true);
    expect(doc).toMatch(/^[A-Z].*[^.]$/);
  });

  it('have no user, session, path or id labels', () => {
    const labels = new Set(DEFINITIONS.flatMap((definition) => Object.keys(definition.labels)));
    for (const label of labels) expect(label).toMatch(/^[a-z]+$/);
    for (const forbidden of ['user', 'session', 'path', 'id', 'key', 'tool', 'prompt', 'le']) {
      expect(labels).not.toContain(forbidden);
    }
  });

  it('have a small number of ascending histogram buckets', () => {
    for (const definition of DEFINITIONS) {
      if (definition.type !== 'histogram') continue;
      expect(definition.buckets.toSorted((a, b) => a - b)).toEqual(definition.buckets);
      expect(new Set(definition.buckets).size).toBe(definition.buckets.length);
      expect(definition.buckets.length).toBeLessThanOrEqual(12);
    }
  });
});

describe('the metrics of a process', () => {
  it('are all exposed under their defined names once they have a value', async () => {
    const telemetry = createTelemetry(new VirtualClock());
    const metrics = createMetrics(telemetry);
    metrics.decisions
      .at({ policy: 'agents/code-review', limit: 'tokens', outcome: 'deny', class: 'THROTTLED' })
      .add(3);
    metrics.calls.at({ upstream: 'openai', kind: 'LLM', outcome: 'ok', status: toStatusClass(200) }).add(1);
    metrics.tokens
      .at({ agent: 'reviewer', upstream: 'openai', model: 'gpt-4o', direction: 'output' })
      .add(120);
    metrics.spend.at({ agent: 'reviewer', upstream: 'openai', model: 'gpt-4o' }).add(1_234);
    metrics.guessedSpend.at({ agent: 'reviewer', upstream: 'openai', model: 'gpt-7' }).add(1_234);
    metrics.tableFull.at({ table: 'keys' }).add(1);
    metrics.budgetOverruns.at({ agent: 'reviewer', upstream: 'openai' }).add(1);
    metrics.cutAnswers.at({ agent: 'reviewer', upstream: 'openai' }).add(1);
    metrics.modelChanges.at({ policy: 'p', limit: 'l', from: 'a', to: 'b', mode: 'Enforce' }).add(1);
    metrics.warnings.at({ policy: 'agents/code-review', limit: 'tokens', band: '80' }).add(1);
    const adapted = { policy: 'agents/code-review', limit: 'tokens', upstream: 'openai' };
    metrics.adaptiveLimit.observe((set) => set({ ...adapted, mode: 'Enforce' }, 0.4));
    metrics.adaptations.at({ ...adapted, cause: 'slow' }).add(1);
    metrics.estimateError.at({ direction: 'input', text: 'prose' }).record(0.07);
    metrics.addedLatency.at({ kind: 'LLM' }).record(0.000_3);
    metrics.holdTime.at({ outcome: 'admitted' }).record(1.5);
    metrics.upstreamFailures.at({ upstream: 'openai', reason: 'timeout' }).add(1);
    metrics.badInput.at({ reason: 'MALFORMED_REQUEST' }).add(1);
    metrics.capacityDenials.at({ reason: 'TOO_MANY_CALLS' }).add(1);
    metrics.gatewayAuthFailures.at({ reason: 'revoked' }).add(1);
    metrics.spansDropped.at({ cause: 'queue_full' }).add(1);
    metrics.openReservations.observe((set) => set({}, 4));
    metrics.concurrencyInUse.observe((set) => set({ policy: 'agents/code-review', limit: 'at-once' }, 2));
    metrics.buckets.observe((set) => set({ trust: 'trusted' }, 17));
    metrics.overflowBuckets.observe((set) => set({ trust: 'claimed' }, 0));
    metrics.stops.observe((set) => set({}, 1));
    metrics.pastSidecar.observe((set) => set({ upstream: 'openai', certainty: 'sure' }, 1));
    metrics.podSocketsVisible.observe((set) => set({}, 1));
    metrics.runawayCalls
      .at({ policy: 'agents/no-loops', action: 'Alert', rule: 'nothing_new', act: 'hold' })
      .add(1);
    metrics.creeps.at({ policy: 'agents/no-loops', upstream: 'crm', kind: 'Tool' }).add(1);
    metrics.cacheLoss.at({ agent: 'coder', upstream: 'anthropic' }).add(1);
    metrics.approvalRequests.at({ policy: 'agents/ask-first' }).add(1);
    metrics.parkedCalls.observe((set) => set({}, 1));
    metrics.priorityWeight.observe((set) => set({ limits: 'cluster' }, 4));
    metrics.heldCalls.observe((set) => set({}, 1));
    metrics.policyRevision.observe((set) => set({ policy: 'agents/code-review' }, 12));
    metrics.controlReplicas.observe((set) => set({ state: 'connected' }, 2));
    metrics.ownerlessLimits.observe((set) =>
      set({ policy: 'agents/code-review', limit: 'tokens', calls: 'refused' }, 1),
    );
    metrics.ownerClient.at({ outcome: 'granted' }).record(0.002);
    observeProcess(metrics, () => ({ p50Ms: 1, p99Ms: 20, maxMs: 250 }));
    metrics.openTasks.observe((set) => set({}, 1));
    metrics.tasksEnded.at({ state: 'failed' }).add(1);
    metrics.taskWrites.at({ write: 'end', outcome: 'written' }).add(1);
    metrics.notices.at({ receiver: 'slack', outcome: 'failed' }).add(1);
    metrics.budgetUse.observe((set) => set({ policy: 'agents/team', limit: 'day' }, 0.5));
    metrics.limitUse.observe((set) => set({ policy: 'agents/team', limit: 'minute', mode: 'Enforce' }, 0.5));
    metrics.taskWebhooks.at({ outcome: 'delivered' }).add(1);
    metrics.budgetActs.at({ act: 'add' }).add(1);

    const families = parsePrometheusText(await telemetry.scrape());
    expect([...families.keys()].toSorted()).toEqual(DEFINITIONS.map(({ name }) => name).toSorted());
    for (const { name, type, doc } of DEFINITIONS)
      expect(families.get(name)).toMatchObject({ type, help: doc });
    expect(families.get('flyball_decisions_total')?.samples).toEqual([
      {
        name: 'flyball_decisions_total',
        labels: { policy: 'agents/code-review', limit: 'tokens', outcome: 'deny', class: 'THROTTLED' },
        value: 3,
      },
    ]);
    const delays = families.get('flyball_event_loop_delay_seconds')?.samples ?? [];
    expect(delays.map(({ labels, value }) => [labels.statistic, value])).toEqual([
      ['p50', 0.001],
      ['p99', 0.02],
      ['max', 0.25],
    ]);
    expect(families.get('flyball_process_resident_memory_bytes')?.samples[0]?.value).toBeGreaterThan(2 ** 20);
    expect(families.get('flyball_policy_load_failures_total')?.samples[0]?.value).toBe(0);
  });

  it.each([
    [200, '2xx'],
    [199, 'none'],
    [404, '4xx'],
    [599, '5xx'],
    [0, 'none'],
    [600, 'none'],
    [Number.NaN, 'none'],
  ])('classify status %d as %s', (status, expected) => {
    expect(toStatusClass(status)).toBe(expected);
  });
});
