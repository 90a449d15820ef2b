// A voice session can refer only to the stored objects of its own caller.

import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { until } from '../../../sidecar/until.ts';
import { type SharedAccount, startSharedAccount } from './shared-account.ts';

const GEMINI_LIVE = '/gemini/ws/google.ai.generativelanguage.v1beta.GenerativeService.BidiGenerateContent';

let gateway: SharedAccount;
beforeAll(async () => {
  gateway = await startSharedAccount({ openai: 'URL/v1', gemini: 'URL' });
});
afterAll(() => gateway.close());

/** Sends these events at once. Resolves to those that reach the provider, and to the reason if the session is closed. */
async function converse(token: string, path: string, events: readonly string[]) {
  const socket = new WebSocket(gateway.url + path, { headers: { authorization: `Bearer ${token}` } });
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  const { socketEvents } = gateway.account;
  socketEvents.length = 0;
  let closed: string | undefined;
  socket.on('close', (code, reason) => {
    closed = `${code} ${reason}`;
  });
  for (const event of events) socket.send(event);
  await until(() => closed !== undefined || socketEvents.length === events.length, Boolean);
  return { forwarded: [...socketEvents], closed };
}

const upload = async (): Promise<string> =>
  (await gateway.send(gateway.ann, 'POST /openai/v1/files', {})).json().id;

describe.each<[string, (file: string) => object]>([
  [
    '/openai/v1/realtime?model=gpt-realtime',
    (file_id) => ({
      type: 'session.update',
      session: { prompt: { id: 'pmpt_1', variables: { report: { type: 'input_file', file_id } } } },
    }),
  ],
  [
    '/openai/v1/live/sessions',
    (file_id) => ({ type: 'response.item.create', item: { content: [{ type: 'input_file', file_id }] } }),
  ],
  [
    GEMINI_LIVE,
    (id) => ({ clientContent: { turns: [{ parts: [{ fileData: { fileUri: `files/${id}` } }] }] } }),
  ],
])('a session at %s', (path, toEvent) => {
  it("forwards its caller's events in order", async () => {
    const events = [JSON.stringify(toEvent(await upload())), '{"type":"input_audio_buffer.commit"}'];
    expect(await converse(gateway.ann, path, events)).toEqual({ forwarded: events, closed: undefined });
  });

  it("ends if it refers to another caller's file", async () => {
    const events = [JSON.stringify(toEvent(await upload())), '{"type":"input_audio_buffer.commit"}'];
    expect(await converse(gateway.ben, path, events)).toEqual({
      forwarded: [],
      closed: expect.stringMatching(/^1008 .*stored object/),
    });
  });
});

it("a file cannot be reached through Google's single quotes", async () => {
  const event = `{'clientContent':{'turns':[{'parts':[{'fileData':{'fileUri':'files/${await upload()}'}}]}]}}`;
  expect(await converse(gateway.ben, GEMINI_LIVE, [event])).toEqual({
    forwarded: [],
    closed: expect.stringMatching(/^1008 /),
  });
});
