// The format of a sidecar's log on standard error outside a pod.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, nodeCommand, runWords, startServe } from '../flyball.ts';

const UNPRICED = 'gpt-99';
const REQUEST = {
  method: 'POST',
  headers: { authorization: 'Bearer any', 'content-type': 'application/json' },
  body: JSON.stringify({ model: UNPRICED, messages: [{ role: 'user', content: 'Hello' }] }),
};
const JSON_LINE = /^\{"level":"warn",.*"process":"sidecar","name":"gpt-99",.*"msg":"a model has no price/m;

async function createWorld() {
  const provider = await createProvider({});
  const folder = folderOf({
    'p.yaml': policyOf(['{name: day, unit: USD, budget: {limit: 5, period: Day}}']),
  });
  onTestFinished(() => provider.close());
  return { policies: folder.path, env: { OPENAI_BASE_URL: provider.openaiBaseUrl } };
}

async function errOfRun(...flags: readonly string[]): Promise<string> {
  const { policies, env } = await createWorld();
  const call = `await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', ${JSON.stringify(REQUEST)})`;
  return (await flyball(runWords(policies, flags, nodeCommand(call)), { env })).err;
}

it.each(['text', 'none'])('run --summary %s logs plain text, not JSON', async (form) => {
  const err = await errOfRun('--summary', form);
  expect(err).toMatch(/^flyball: warning: a model has no price .*name: gpt-99/m);
  expect(err).not.toContain('{');
});

it('run --summary json logs JSON', async () => {
  expect(await errOfRun('--summary', 'json')).toMatch(JSON_LINE);
});

it('serve logs JSON when its output is piped', async () => {
  const { policies, env } = await createWorld();
  const serving = await startServe(['--policies', policies], env);
  onTestFinished(() => serving.stop());
  await fetch(`${serving.url}/openai/v1/chat/completions`, REQUEST);
  expect(await serving.said('a model has no price')).toMatch(JSON_LINE);
});
