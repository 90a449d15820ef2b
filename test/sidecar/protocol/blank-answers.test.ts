// Successful responses without model output: an empty body, or a gateway's web page.

import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { messages } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { chat } from '../../../sidecar/protocol/openai/chat/endpoint.ts';

const PAGE = '<html><body class="sign-in">Welcome to the hotel</body></html>';

describe.each([
  ['chat completions', chat],
  ['messages', messages],
])('a response to %s', (_name, { createUsageReader }) => {
  const isBlank = (body: string | Buffer, contentType: string, contentEncoding = ''): boolean | undefined => {
    const asked = { stream: contentType === 'text/event-stream', usageSpliced: false };
    const reader = createUsageReader(asked, { status: 200, contentType, contentEncoding });
    if (body.length > 0) reader.push(Buffer.from(body));
    reader.end();
    return reader.isBlank;
  };

  it.each([
    ['no body', '', 'application/json'],
    ['an HTML page', PAGE, 'text/html'],
    ['an HTML page labelled as JSON', PAGE, 'application/json'],
    ['a stream without events', '', 'text/event-stream'],
  ])('is classified as blank if it has %s', (_what, body, contentType) => {
    expect(isBlank(body, contentType)).toBe(true);
  });

  it('is not blank if it has JSON, events or encoded content', () => {
    expect(isBlank('{"id":"x"}', 'application/json')).toBe(false);
    expect(isBlank('data: {"id":"x"}\n\n', 'text/event-stream')).toBe(false);
    expect(isBlank(gzipSync('{"id":"x"}'), 'application/json', 'gzip')).toBe(false);
    expect(isBlank(gzipSync(PAGE), 'text/html', 'gzip')).toBe(true);
  });
});
