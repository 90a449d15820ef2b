// Reads a sidecar's limits, gauges and decision log, for comparison with the provider's meter.

import type { LogEntry } from '../../../../sidecar/observe/records/decision-log.ts';
import type { LimitsView } from '../../../../sidecar/observe/views/limits-view.ts';
import { parsePrometheusText } from '../../../lib/runtime/prometheus-text.ts';
import type { Governed } from '../../governed.ts';
import { until } from '../../until.ts';
import { headerOf, type RawAnswer } from './raw-client.ts';

const MICROS_PER_USD = 1_000_000;

/** Calls `GET /v1/limits` with the given agent path and headers. */
export async function readLimits(
  { url }: Pick<Governed, 'url'>,
  headers: Readonly<Record<string, string>> = {},
  agentPath = '',
): Promise<LimitsView> {
  const response = await fetch(`${url}${agentPath}/v1/limits`, { headers });
  if (response.status !== 200) throw new Error(`GET /v1/limits was answered ${response.status}`);
  // own-routes.slow.test.ts verifies that the endpoint returns this shape.
  return (await response.json()) as LimitsView;
}

/** Each limit's usage by name, summed over the listed keys. Amounts are whole units or micro-dollars. */
export async function readUsed(
  governed: Pick<Governed, 'url'>,
  headers: Readonly<Record<string, string>> = {},
): Promise<Readonly<Record<string, number>>> {
  const used: Record<string, number> = {};
  for (const { limit, unit, burst, remaining } of (await readLimits(governed, headers)).limits) {
    const scale = unit === 'USD' ? MICROS_PER_USD : 1;
    used[limit] = (used[limit] ?? 0) + Math.round((Number(burst) - Number(remaining)) * scale);
  }
  return used;
}

/** Returns the sum of a metric's samples with these labels, or 0 if there are none. */
export async function readMetric(
  { metrics }: Pick<Governed, 'metrics'>,
  name: string,
  labels: Readonly<Record<string, string>> = {},
): Promise<number> {
  const samples = parsePrometheusText(await metrics()).get(name)?.samples ?? [];
  return samples
    .filter((sample) => Object.entries(labels).every(([label, value]) => sample.labels[label] === value))
    .reduce((sum, { value }) => sum + value, 0);
}

/** Reads the gauges that must be zero when no call is open. */
export async function readGauges(governed: Pick<Governed, 'metrics'>): Promise<readonly number[]> {
  const families = parsePrometheusText(await governed.metrics());
  return ['flyball_open_reservations', 'flyball_held_calls', 'flyball_concurrency_in_use'].map((name) =>
    (families.get(name)?.samples ?? []).reduce((sum, { value }) => sum + value, 0),
  );
}

/** Resolves when this many calls are held. */
export async function untilHeld(governed: Pick<Governed, 'metrics'>, calls: number): Promise<void> {
  await until(
    () => readGauges(governed),
    ([, held]) => held === calls,
  );
}

/** Resolves when this many calls are open at the sidecar, including those whose body is still arriving. */
export async function untilOpen({ sidecar }: Pick<Governed, 'sidecar'>, calls: number): Promise<void> {
  await until(
    () => sidecar.openCalls,
    (open) => open === calls,
  );
}

/** Resolves when this many calls have arrived at the provider. */
export async function untilArrived({ provider }: Pick<Governed, 'provider'>, calls: number): Promise<void> {
  await until(
    () => provider.meter.total().calls,
    (arrived) => arrived === calls,
  );
}

/** Resolves when no call is open, held or occupying a slot. */
export async function untilNothingOpen(governed: Pick<Governed, 'metrics'>): Promise<void> {
  await until(
    () => readGauges(governed),
    (gauges) => gauges.every((gauge) => gauge === 0),
  );
}

/** Like `untilNothingOpen`, but also waits for the provider. */
export async function untilClear(governed: Governed): Promise<void> {
  await untilNothingOpen(governed);
  await governed.provider.meter.idle();
}

/** The decision log entry for a response, once the call is settled. */
export function readRecord(
  governed: Pick<Governed, 'url'>,
  { headers }: Pick<Response, 'headers'> | Pick<RawAnswer, 'headers'>,
): Promise<LogEntry> {
  const name = 'flyball-decision';
  const id = headers instanceof Headers ? headers.get(name) : headerOf({ headers }, name);
  return readEntry(governed, id ?? '');
}

/** The decision log's entry of a decision, once the call is settled. */
export async function readEntry({ url }: Pick<Governed, 'url'>, decisionId: string): Promise<LogEntry> {
  const read = async (): Promise<LogEntry | undefined> => {
    const response = await fetch(`${url}/v1/decisions/${decisionId}`);
    if (response.status !== 200) throw new Error(`the decision was answered ${response.status}`);
    return (await response.json()) as LogEntry; // The documented response type.
  };
  const entry = await until(
    read,
    (found) => found?.settle !== undefined || found?.decision.outcome === 'deny',
  );
  if (entry === undefined) throw new Error('no entry');
  return entry;
}
