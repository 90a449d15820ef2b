// Sidecars that share a state folder, of which each forwards to the next.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { Agent, notesIn, WORKER } from '../../sidecar/steps/notes/agent.ts';
import { startServe } from '../flyball.ts';

function budgetOf(name: string, percent: number): string {
  const budget = `{limit: 20, period: Total, tellModelAtPercent: ${percent}}`;
  return policyOf([`{name: ${name}, unit: Requests, budget: ${budget}}`]);
}

async function serve(folder: Folder, name: string, upstream: string) {
  const words = ['--policies', `${folder.path}/${name}.yaml`, '--upstream', `anthropic=${upstream}`];
  const running = await startServe([...words, '--shared-state', '--page-port', 'off'], {
    XDG_STATE_HOME: folder.path,
  });
  onTestFinished(async () => {
    running.process.kill();
    await running.finished;
  });
  return running;
}

it('with nested sidecars, a budget note to an agent is repeated only by the sidecar that added it', async () => {
  const provider = await createProvider({ script: WORKER, checksPrefix: true });
  onTestFinished(() => provider.close());
  const folder = createFolder({ 'outer.yaml': budgetOf('outer', 5), 'inner.yaml': budgetOf('inner', 99) });
  onTestFinished(() => folder.remove());
  const outer = await serve(folder, 'outer', provider.anthropicBaseUrl);
  const inner = await serve(folder, 'inner', `${outer.url}/anthropic`);
  const { state } = await new Agent(inner, 'anthropic', { thinking: { type: 'adaptive' } }).run();
  const notes = provider.exchanges.map(({ conversation }) => notesIn(conversation.entries).length);
  expect([state, notes]).toEqual(['finished', [0, 1, 1]]);
});

it('a call does not wait for itself in the sidecars that it passes through under one budget', async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const limit = '{name: day, unit: USD, budget: {limit: "0.50", period: Day}, onLimit: {action: Deny}}';
  const folder = createFolder({ 'all.yaml': policyOf([limit]) });
  onTestFinished(() => folder.remove());
  let url = provider.anthropicBaseUrl;
  for (let depth = 0; depth < 3; depth++) url = `${(await serve(folder, 'all', url)).url}/anthropic`;
  const body = {
    model: 'claude-sonnet-4-5',
    max_tokens: 64_000,
    messages: [{ role: 'user', content: 'hi' }],
  };
  const response = await sendCall(`${url}/v1/messages`, body, { 'x-api-key': 'key' });
  expect(response.status).toBe(200);
});
