// `flyball run` of a script, in front of the mock provider.

import { afterAll, afterEach, beforeAll } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { nodeCommand, type Running, runWords, startFlyball } from '../flyball.ts';

export const GENEROUS = policyOf(['{name: calls, unit: Requests, rates: [{limit: 1000, window: 1h}]}']);

/** Makes one chat call configured only by the environment, like an agent, and prints the status. */
export const ASK = `
  const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
    method: 'POST', headers: {'content-type': 'application/json', authorization: 'Bearer ' + (process.env.KEY ?? 'key')},
    body: JSON.stringify({model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{role: 'user', content: 'hello'}]}) });
  console.log('status', response.status, response.headers.get('flyball-decision')?.length);
  await response.text();`;

export let provider: Provider;
export let folder: Folder;

/** Starts the provider and writes the policy, for the tests of the calling file. */
export function useProvider(): void {
  beforeAll(async () => {
    provider = await createProvider();
    folder = createFolder({ 'policy.yaml': GENEROUS });
  });
  afterEach(() => provider.meter.reset());
  afterAll(async () => {
    folder.remove();
    await provider.close();
  });
}

export function policies(): string {
  return folder.pathOf('policy.yaml');
}

/** `flyball run` of a script, on free ports, in front of the provider. */
export function run(script: string, flags: readonly string[] = [], env: NodeJS.ProcessEnv = {}): Running {
  return startFlyball(runWords(policies(), flags, nodeCommand(script)), {
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl, ANTHROPIC_BASE_URL: provider.anthropicBaseUrl, ...env },
  });
}
