// Every command formats limit names the same way as denials do.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, startServe } from '../flyball.ts';

it('limits are written as POLICY/LIMIT in all human-readable output', async () => {
  const folder = folderOf({
    'p.yaml': policyOf(['{name: calls, unit: Requests, budget: {limit: 1, period: Day}, warnAt: [50]}']),
  });
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl };
  const serve = await startServe(
    ['--policies', folder.pathOf('p.yaml'), '--shared-state', '--confirmation', 'none'],
    env,
  );
  onTestFinished(() => serve.stop());
  const body = JSON.stringify({ model: 'gpt-5', messages: [{ role: 'user', content: 'Hello' }] });
  const call = async () => (await sendCall(`${serve.url}/openai/v1/chat/completions`, body)).text();
  await call();
  const texts = [await call(), await serve.said('% of the limit')];
  for (const line of [
    `explain --url ${serve.url}`,
    `top --url ${serve.url}`,
    'usage',
    'budget add calls 1',
    'budget history',
  ])
    texts.push((await flyball(line.split(' '), { env })).out);
  const spellings = texts.map((text) => [...new Set(text.match(/[\w/]*test\W+calls/g))]);
  expect(spellings).toEqual(texts.map(() => ['test/calls']));
});
