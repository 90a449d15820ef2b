// The last event of a response lists its calls again, along with the request's instructions and tools.

import { describe, expect, it } from 'vitest';
import { tools } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import { IncomingResponse } from '../../../../sidecar/steps/model-tools/incoming-response.ts';
import { openGuarded } from './recorded-response.ts';

const READ = { id: 'fc_1', type: 'function_call', call_id: 'c1', name: 'read', arguments: '{"a":"¶"}' };
const DELETE = { id: 'fc_2', type: 'function_call', call_id: 'c2', name: 'delete', arguments: '{"a":"§"}' };

function toFrame(event: object): string {
  return Buffer.from(`data: ${JSON.stringify(event)}\n\n`).toString('latin1');
}

function done(item: object): string {
  return toFrame({ type: 'response.output_item.done', item });
}

function completed(output: readonly object[], others: object = {}): string {
  return toFrame({ type: 'response.completed', response: { instructions: 'Größe', output, ...others } });
}

function filter(...frames: readonly string[]) {
  const judged: unknown[] = [];
  const { response, writes, failures } = openGuarded(tools, ({ names: [name] }, decided) => {
    judged.push(name);
    decided(name === 'delete' ? { notice: { id: '', text: 'NOTICE' } } : undefined);
  });
  response.end(Buffer.from(frames.join(''), 'latin1'));
  return { output: writes.join(''), judged, failures };
}

describe('the last event of a response', () => {
  it('is not parsed if it only repeats the streamed calls', () => {
    const answer = new IncomingResponse(tools, 2 ** 20);
    answer.push(done(READ) + done(DELETE));
    const text = completed([READ, { type: 'message' }, DELETE]);
    expect(answer.push(text)).toEqual([{ text, calls: [], events: [] }]);
  });

  it.each([
    ['before a streamed one', completed([DELETE, READ]), 'delete'],
    ['after a streamed one', completed([READ, DELETE]), 'delete'],
    ['in place of a streamed one', completed([DELETE]), 'delete'],
    ['that contains a streamed one', completed([{ ...DELETE, others: [READ] }]), 'delete'],
    [
      'with an escaped type',
      completed([READ, DELETE]).replace(/_call(?=","call_id":"c2)/, '\\u005fcall'),
      'delete',
    ],
    ['that is listed twice', completed([READ, READ]), 'read'],
    ['that is streamed twice', done(READ), 'read'],
  ])('is checked for an extra tool call %s', (_name, last, name) => {
    expect(filter(done(READ), last).judged).toEqual(['read', name]);
  });

  it('does not leak a withheld call, even if the event is malformed JSON that a lenient parser would accept', () => {
    const last = completed([DELETE], { top_p: 1 });
    expect(filter(done(DELETE), last).output).toMatch(/^[^§]*response\.completed[^§]*$/);
    const { output, failures } = filter(done(DELETE), last.replace('"top_p":1', '"top_p":NaN'));
    expect([output.includes('§'), failures]).toEqual([false, ['it is not valid JSON']]);
  });

  it('is parsed for its web search count', () => {
    const answer = new IncomingResponse(tools, 2 ** 20);
    answer.push(done(READ) + completed([READ], { tool_usage: { web_search: { num_requests: 2 } } }));
    expect(answer.providerCalls.list()).toHaveLength(2);
  });
});
