import { expect, it } from 'vitest';
import { responses } from '../../../../../sidecar/protocol/openai/responses/endpoint.ts';

const id = `resp_${'A'.repeat(600)}==`;
const response = { id, object: 'response', status: 'queued', background: true };

it.each([
  ['application/json', JSON.stringify(response)],
  [
    'text/event-stream',
    `event: response.created\ndata: ${JSON.stringify({ type: 'response.created', response })}\n\n`,
  ],
])("reads a gateway's long background response id from %s", (contentType, body) => {
  const asked = { stream: contentType !== 'application/json', usageSpliced: false };
  const reader = responses.createUsageReader(asked, { status: 200, contentType, contentEncoding: '' });
  reader.push(Buffer.from(body));
  reader.end();
  expect(reader.job).toEqual({ id, isOver: false });
});
