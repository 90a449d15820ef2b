// Reads what Flyball has counted, through the routes that its commands use.

import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { type FoundBudgets, valuesOf } from '../../core/budgets/budget-search.ts';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import type { SharesView } from '../../operator/shares-view.ts';
import { type Books, type Limit, type Policies, type Spent, START_MS, type Usage } from './model.ts';
import { isMetered, limitsOf } from './rules.ts';

/** `admin` is the port for admin commands: the replica if there is one, and otherwise the sidecar. */
export type Ports = { admin: number; metrics: number; hub: number | undefined };

/** Sends a request without a body. `line` is its method and path. */
export async function ask(line: string, port: number, headers = {}) {
  const [method, path] = line.split(' ');
  const sent = request({
    host: '127.0.0.1',
    port,
    method,
    path,
    agent: false,
    headers: { 'flyball-code': 'any', ...headers },
  });
  const [response] = await once(sent.end(), 'response');
  return { isOk: response.statusCode === 200, body: await text(response) };
}

const askJson = async (line: string, port: number) => JSON.parse((await ask(line, port)).body);

/** The sum of each metric of the sidecar. */
export async function readMetrics(ports: Ports): Promise<Record<string, number>> {
  const { body } = await ask('GET /metrics', ports.metrics);
  const sums: Record<string, number> = {};
  for (const [, name = '', value] of body.matchAll(/^(\w+)(?:\{.*\})? (\S+)$/gm))
    sums[name] = (sums[name] ?? 0) + Number(value);
  return sums;
}

/** The estimate of each open job, by the provider's id. */
export async function readOpenJobs({ admin }: Ports): Promise<Record<string, Usage>> {
  const jobs: OpenJob[] = await askJson('GET /v1/open-jobs', admin);
  return Object.fromEntries(
    jobs.map(({ id, inputTokens: input, outputTokens: output, spendMicros: micros }) => [
      id,
      { input, cached: 0, output, micros },
    ]),
  );
}

/** The running and waiting calls at a replica. A sidecar shows only what the owner reported for its last call. */
export async function readSlots(port: number): Promise<number> {
  const { shares }: SharesView = await askJson('GET /v1/shares', port);
  return shares.reduce((sum, each) => sum + each.running + each.waiting, 0);
}

/**
 * Call this last, because it tops up each budget by the smallest possible amount. Only the reply to a top-up reveals
 * overspending.
 */
export async function readBudgets(
  ports: Ports,
  policies: Policies,
): Promise<Omit<Books, 'metrics' | 'openJobs'>> {
  const fromMs = Date.now() - START_MS;
  const reads = recountedIn(policies).map(([name, { budget }]) =>
    readSpent(name, (budget?.scope === 'AllClusters' ? ports.hub : undefined) ?? ports.admin),
  );
  const budgets = (await Promise.all(reads)).flat();
  return { fromMs, toMs: Date.now() - START_MS, budgets };
}

/** The budgets whose usage the judge needs, by `policy/limit`. */
export function recountedIn(policies: Policies): [string, Limit][] {
  return [...limitsOf({ policies, stops: [] })].filter(
    ([name, { unit, budget }]) => budget && (isMetered(unit) || name.startsWith('meter/')),
  );
}

async function readSpent(limit: string, port: number): Promise<Spent[]> {
  const { buckets }: FoundBudgets = await askJson(`GET /v1/budgets?limit=${limit}`, port);
  const reads = buckets.map(async (bucket, at): Promise<Spent> => {
    const id = `${limit.replace('/', '.')}.${at}`;
    const action = JSON.stringify({
      kind: 'add',
      units: 1,
      id,
      bucket,
      by: 'eve',
      reason: '',
      atMs: Date.now(),
    });
    const { outcome, spent } = await askJson(`POST /v1/budget?act=${encodeURIComponent(action)}`, port);
    // A limit of 0 accepts no top-up.
    if (outcome !== 'done' && outcome !== 'forbidden') throw new Error(`failed to read ${limit}: ${outcome}`);
    const [, verifiedUser = ''] = bucket.key;
    return {
      limit,
      values: valuesOf(partsOfRule(bucket.ruleId).per, bucket.key),
      verifiedUser,
      amount: spent,
    };
  });
  return Promise.all(reads);
}
