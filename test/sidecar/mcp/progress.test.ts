import { expect, it } from 'vitest';
import { StreamProgress } from '../../../sidecar/mcp/progress.ts';

it.each([
  ['a result', 1, 'event: message\ndata: {"id":1,"result":{}}\n\n'],
  ['the start of an error', 1, '\ufeffdata:{"error"  :'],
  ['a result with a nested error', 1, 'data: {"result":{"error":1}}\n\n'],
  ['a batch', 2, 'data: [{"result":{"a":"{"}},{"params":{"error":1}},{"error":{}}]\n\n'],
  ['a notification with nested keys', 0, 'data: {"params":{"error":1,"data":[{"result":2}]}}\n\n'],
  ['a notification on several lines', 0, 'data: {"params":\r\ndata: {"error":1}}\r\n\r\n'],
  ['values and longer keys', 0, 'data: {"method":"error","results":1,"a\\"error":2}\n\n'],
  ['a string with a brace and a quote', 0, 'data: {"params":{"a":"\\"}","error":1}}\n\n'],
  ['an id that ends in a backslash', 1, 'data: {"id":"\\\\","result":1}\n\n'],
  ['comments and other fields', 0, ': {"error":1}\nid: data:{"result":1}\n\n'],
  ['a result after a malformed event', 1, 'data: {"\r\rdata: {"result":1}\r\r'],
])('counts %s as %d responses, wherever the stream is split', (_, responses, text) => {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at++) {
    const running = [responses, responses + 1].map((requests) => {
      const progress = new StreamProgress(requests, false);
      progress.push(bytes.subarray(0, at));
      progress.push(bytes.subarray(at));
      return progress.isRunning;
    });
    expect(running).toEqual([false, true]);
  }
});
