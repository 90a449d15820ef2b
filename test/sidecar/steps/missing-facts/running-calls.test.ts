// Calls that were sent before a rule or a stop, and that Flyball can no longer check against it.

import { expect, it } from 'vitest';
import type { ActiveRules } from '../../../../sidecar/call/active-rules.ts';
import { STREAM_HEAD } from '../../front-ends/http/scripted-upstream.ts';
import { policyOf } from '../../governed.ts';
import { post, STREAMED, startScripted } from '../model-tools/forms.ts';

const withField = (field: string): string =>
  policyOf(['{name: slots, unit: Concurrency, max: 9}'], `  ${field}\n`);
const NO_RULE = withField('mode: Enforce');

const toChunk = (text: string): string => `${Buffer.byteLength(text).toString(16)}\r\n${text}\r\n`;
const toEvent = (event: object): string => toChunk(`data: ${JSON.stringify(event)}\n\n`);
const CALL = { type: 'function_call', call_id: 'a', name: 'delete_file', arguments: '{}' };
const FUNCTION = { tools: [{ type: 'function', name: 'delete_file' }] };
const SEARCH = { tools: [{ type: 'web_search' }] };

/** Starts a stream under `before`, and finishes it with a tool call under `after`. Returns what the agent received. */
async function streamAcross(before: string, after: string, request: object): Promise<string> {
  const governed = await startScripted(before);
  const responding = post(governed, STREAMED.responses, request);
  const call = await governed.upstream.next();
  await call.write(STREAM_HEAD + toEvent({ type: 'response.output_text.delta', delta: 'Sure.' }));
  const response = await responding;
  const changed = Promise.withResolvers<void>();
  governed.sidecar.active.onChange(changed.resolve);
  governed.change(after);
  await changed.promise;
  await call.write(toEvent({ type: 'response.output_item.done', output_index: 0, item: CALL }) + toChunk(''));
  return response.text();
}

it.each([
  ['the first tool rule', 'restrictedTools: [delete_*]', FUNCTION],
  ['the first stop of a tool', 'stops: [{tool: delete_file}]', FUNCTION],
  [
    'a rule on a tool that a message defines',
    'restrictedTools: [delete_*]',
    { input: [{ type: 'additional_tools', ...FUNCTION }] },
  ],
])('%s ends a running stream with an error that says to repeat the call', async (_, rule, request) => {
  const text = await streamAcross(NO_RULE, withField(rule), request);
  expect(text).toContain('send the call again');
  expect(text).not.toContain('function_call');
});

it.each([
  ['a Shadow rule', 'restrictedTools: [delete_*]\n  mode: Shadow', FUNCTION],
  ["a stop of another agent's tool", 'stops: [{agent: other, tool: delete_file}]', FUNCTION],
  ['a rule, if the request has no tools', 'restrictedTools: [delete_*]', {}],
])('a running stream continues after %s', async (_, rule, request) => {
  expect(await streamAcross(NO_RULE, withField(rule), request)).toContain('function_call');
});

it('a stop of a tool that the provider runs ends the streams that offer it, and no others', async () => {
  const [before, after] = [withField('restrictedTools: [bash]'), withField('stops: [{tool: web_search}]')];
  expect(await streamAcross(before, after, SEARCH)).toContain('INTERRUPTED');
  expect(await streamAcross(before, after, FUNCTION)).toContain('function_call');
});

it('a stop by a key that nothing used before ends a running call', async () => {
  const governed = await startScripted(NO_RULE);
  const responding = post(governed, STREAMED.responses, {}, { headers: { 'flyball-tag-job': 'sync' } });
  await governed.upstream.next();
  const stop = { target: { key: 'tag:job=sync' }, untilMs: Number.POSITIVE_INFINITY, reason: '', by: 'ann' };
  (governed.sidecar.active as ActiveRules).setStops('unsaved', [stop]);
  expect((await responding).headers.get('flyball-reason')).toBe('INTERRUPTED');
});
