// Background responses with the official SDK, through sidecars that share one provider.

import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import OpenAI from 'openai';
import { onTestFinished } from 'vitest';
import { formatJob } from '../../../core/jobs/parse-job.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { sampleJob } from '../../core/jobs/sample-job.ts';
import { testClock } from '../../time/test-clock.ts';
import type { Governed } from '../governed.ts';

export const API_KEY = 'sk-never-stored';
export const PROMPT = 'Tell me about governors of steam engines.';

/** Starts a provider that several sidecars can share. Pass the returned `parts` to each sidecar. */
export async function startSharedProvider() {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const parts = { upstreams: new Map([['openai', new URL(provider.openaiBaseUrl)]]) };
  return { parts, billed: () => provider.meter.total().costMicros };
}

function clientOf({ openaiBaseUrl }: Governed): OpenAI {
  return new OpenAI({ apiKey: API_KEY, baseURL: openaiBaseUrl, maxRetries: 0 });
}

/** Starts a job that is finished at its first poll. Resolves to its id. */
export async function startJob(sidecar: Governed, headers: Record<string, string> = {}): Promise<string> {
  const request = { model: 'gpt-5-mini', input: PROMPT, max_output_tokens: 4_000, background: true };
  return (
    await clientOf(sidecar).responses.create(request, {
      headers: { ...headers, 'x-provider-pending-polls': '0' },
    })
  ).id;
}

export async function fetchJob(sidecar: Governed, id: string): Promise<void> {
  await clientOf(sidecar).responses.retrieve(id);
}

/** Adds open jobs to a state folder that already has one. */
export function addJobs(folder: string, count: number): void {
  const database = new DatabaseSync(join(folder, 'late.db'));
  database
    .prepare("INSERT INTO job SELECT value, 'd', ?, ? FROM json_each(?)")
    .run(
      testClock().wallMs(),
      formatJob(sampleJob('d')),
      JSON.stringify([...Array(count).keys()].map(String)),
    );
  database.close();
}
