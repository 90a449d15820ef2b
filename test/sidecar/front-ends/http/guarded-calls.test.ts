// What the sidecar records and sends for model calls whose responses it inspects for tool calls.

import { request } from 'node:http';
import { expect, it } from 'vitest';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { noDeletes, PLAIN, post, STREAMED, startScripted } from '../../steps/model-tools/forms.ts';

useVirtualTime();

it('an unreadable response fails its call without recording a second decision', async () => {
  const governed = await startScripted();
  const [response] = await Promise.all([
    post(governed, PLAIN.anthropic),
    governed.answer('{"x":NaN,"content":[{"type":"tool_use","name":"delete_file"}]}'),
  ]);
  expect(response.status).toBe(502);
  await idle();
  expect(governed.sidecar.openCalls).toBe(0);
  expect(governed.sidecar.decision(response.headers.get('flyball-decision') ?? '')).toMatchObject({
    settle: { status: 502, reason: 'UPSTREAM_BROKEN' },
  });
  expect(governed.sidecar.usage()).toMatchObject([{ admitted: 1, refused: 0 }]);
});

it('sends only one Accept-Encoding header when both tool rules and usage metering need to set that header', async () => {
  const limit = '{name: tokens, unit: TotalTokens, rates: [{limit: 1M, window: 1m}]}';
  const governed = await startScripted(noDeletes([limit]));
  const { path, body } = STREAMED.chat;
  const asked = request(governed.url + path, { method: 'POST' }).on('error', () => undefined);
  asked.end(JSON.stringify(body));
  const { headers } = await governed.upstream.next();
  asked.destroy();
  expect(headers.filter(([name]) => name === 'accept-encoding')).toEqual([['accept-encoding', 'identity']]);
});
