// Batches under a shared budget, with real sidecars and a replica of the control plane.

import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../operator/control-world.ts';
import { idle, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { startControlled } from '../../control/controlled.ts';
import { policyOf } from '../../governed.ts';
import { BatchProvider } from './batch-provider.ts';
import { dollars, GPT, HAIKU, times, toLines } from './batch-world.ts';

useVirtualTime();

it('a batch can be uploaded, created and read by three different pods', async () => {
  const [cluster, provider] = [new ControlWorld(), await BatchProvider.start()];
  provider.reportsUsage = false;
  onTestFinished(async () => {
    await cluster.close();
    provider.close();
  });
  const replica = await cluster.start(policyOf([dollars(2, ', per: [], reserve: Strict')]));
  await idle();
  expect((await replica.view()).policies).toBeDefined();
  const inPod = async <Result>(
    pod: string,
    run: (clients: { openai: OpenAI; anthropic: Anthropic }) => Promise<Result>,
  ): Promise<Result> => {
    const parts = { upstreams: provider.upstreams };
    const sidecar = await startControlled([replica.address], { parts, workload: { pod } });
    const openai = new OpenAI({ baseURL: sidecar.openaiBaseUrl, apiKey: 'key' });
    const anthropic = new Anthropic({ baseURL: sidecar.anthropicBaseUrl, apiKey: 'key' });
    return run({ openai, anthropic }).finally(() => sidecar.close());
  };
  const readSpent = async (): Promise<number> =>
    Math.round(1e6 * (2 - Number((await replica.shares()).limits[0]?.remaining)));

  const file = new File([toLines(times(50, GPT))], 'input.jsonl');
  const { id: input } = await inPod('uploader', ({ openai }) =>
    openai.files.create({ file, purpose: 'batch' }),
  );
  const [first, second] = await inPod('creator', async ({ openai, anthropic }) => {
    const batch = {
      input_file_id: input,
      endpoint: '/v1/chat/completions',
      completion_window: '24h',
    } as const;
    const requests = times(50, HAIKU).map((params, at) => ({ custom_id: `r${at}`, params }));
    const created = [
      await openai.batches.create(batch),
      await anthropic.messages.batches.create({ requests }),
    ] as const;
    await expect(openai.batches.create(batch)).rejects.toThrow(/reserves the most that it can cost/);
    return created;
  });
  expect(await readSpent()).toBeGreaterThan(1_500_000);

  provider.finish(first.id);
  provider.finish(second.id);
  await inPod('reader', async ({ openai, anthropic }) => {
    const { output_file_id: output = '' } = await openai.batches.retrieve(first.id);
    await (await openai.files.content(output)).text();
    await Array.fromAsync(await anthropic.messages.batches.results(second.id));
  });
  await settled();
  const spent = await readSpent();
  expect(spent).toBeLessThanOrEqual(provider.totalMicros + 100);
  expect(spent).toBeGreaterThanOrEqual(provider.totalMicros);
  expect(await replica.admin.openJobs()).toEqual([]);
});
