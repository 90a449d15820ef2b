// The relay with a real sidecar, between a client and a server that both record every byte.

import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { describe, expect, it, onTestFinished } from 'vitest';
import { call, inTurn } from '../../../../examples/provider/script/script.ts';
import { Relay } from '../../../../sidecar/mcp/stdio/relay.ts';
import { SidecarClient } from '../../../../sidecar/mcp/stdio/sidecar-client.ts';
import {
  readGauges,
  readMetric,
  readUsed,
  untilHeld,
  untilNothingOpen,
} from '../../front-ends/http/books.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { inPieces } from '../../protocol/cuts.ts';
import { ask, STREAMED } from '../../steps/model-tools/forms.ts';
import { MAIL_POLICY, OURS, rpc, rpcError, rpcResult, toolCall } from '../sdks/messages.ts';
import { ODD_IDS, withId } from '../sdks/odd-ids.ts';

const ONE_SLOT = policyOf(['{name: slots, match: {upstreams: [office]}, unit: Concurrency, max: 1}']);

const ROWS = Array.from({ length: 10_000 }, (_, id) => ({ id, text: '"]}\\' }));

class RecordingPeer {
  readonly from = new PassThrough();
  readonly to = new PassThrough().on('data', (data: Buffer) => {
    this.#received += data;
  });
  #received = '';

  say(...lines: readonly string[]): void {
    this.from.write(`${lines.join('\n')}\n`);
  }

  /** Writes a line so that it is read in several chunks. */
  async sayInPieces(line: string): Promise<void> {
    for (const piece of inPieces(Buffer.from(`${line}\n`), this.from.writableHighWaterMark))
      if (!this.from.write(piece)) await once(this.from, 'drain');
  }

  /** Waits for `text`, then returns everything received. */
  async received(text: string): Promise<string> {
    while (!this.#received.includes(text)) await once(this.to, 'data');
    return this.#received;
  }
}

async function startRelay(
  isLocal: boolean,
  policies: string,
  options: Pick<GovernedOptions, 'provider' | 'settings'> = {},
  later: readonly string[] = [],
) {
  const governed = await startGoverned({ policies, ...options });
  const [client, server] = [new RecordingPeer(), new RecordingPeer()];
  const sidecars = [
    new SidecarClient(new URL(governed.url), 'office', isLocal ? governed.sidecar.send : undefined),
    ...later.map((url) => new SidecarClient(new URL(url), 'office')),
  ];
  const ended = new Relay({ client, server, sidecars, warn: () => undefined }).run();
  onTestFinished(async () => {
    server.from.end();
    await ended;
    await governed.close();
  });
  return { governed, client, server };
}

const cancel = (requestId: number): string =>
  JSON.stringify({ jsonrpc: '2.0', method: 'notifications/cancelled', params: { requestId } });

describe.each([
  ['in another process', false],
  ['in its own process', true],
])('the stdio relay with a sidecar %s', (_, isLocal) => {
  const start = startRelay.bind(undefined, isLocal);

  it('forwards allowed messages byte for byte', async () => {
    const { client, server } = await start(MAIL_POLICY);
    const asked = [
      `${rpc('tools/list')}\r`,
      '',
      rpcResult({}),
      ` ${toolCall('é').replace('{}', '{ "n":1.0 }')}`,
    ];
    const answered = ['Listening', `${rpcResult({ tools: [{ name: 'é' }] })} \r`, rpc('new/method')];
    client.say(...asked);
    expect(await server.received('1.0')).toBe(`${asked.join('\n')}\n`);
    server.say(...answered);
    expect(await client.received('new/')).toBe(`${answered.join('\n')}\n`);
  });

  it('occupies a slot until the response arrives, and lets other messages overtake a held call', async () => {
    const { governed, client, server } = await start(ONE_SLOT);
    client.say(toolCall('first'));
    await server.received('first');
    server.say(rpc('elicitation/create'));
    client.say(toolCall('second', {}, 2), rpc('ping', {}, 3));
    await untilHeld(governed, 1);
    expect(await server.received('ping')).not.toContain('second');
    server.say(rpcResult({ content: [] }));
    await server.received('second');
    server.from.end();
    await untilNothingOpen(governed);
    expect(await readMetric(governed, 'flyball_calls_total', { outcome: 'aborted' })).toBe(0);
  });

  it.each([
    ['its id first', rpcResult({ content: ROWS })],
    ['its id last', JSON.stringify({ result: { content: [], structuredContent: { ROWS } }, id: 1 })],
    ['its id in the middle', JSON.stringify({ result: { content: ROWS }, id: 1, _meta: { ROWS } })],
  ])('forwards a long result with %s unchanged, and frees its slot', async (_, result) => {
    const { governed, client, server } = await start(ONE_SLOT);
    client.say(toolCall('first'));
    await server.received('first');
    await server.sayInPieces(result);
    expect(await client.received('\n')).toBe(`${result}\n`);
    await untilNothingOpen(governed);
  });

  it('removes a restricted tool from a list that stands between two long fields', async () => {
    const { client, server } = await start(MAIL_POLICY);
    const tools = [{ name: 'search' }, { name: 'delete_file' }];
    await server.sayInPieces(rpcResult({ before: ROWS, tools, after: ROWS }));
    expect(JSON.parse(await client.received('\n')).result.tools).toEqual([{ name: 'search' }]);
  });

  it('frees a slot if the server echoes the id as a string, which clients accept', async () => {
    const { governed, client, server } = await start(ONE_SLOT);
    client.say(toolCall('first'));
    await server.received('first');
    server.say(rpcResult({ content: [] }, '1'));
    await untilNothingOpen(governed);
  });

  it("sends a held call before it closes the server's input", async () => {
    const { governed, client, server } = await start(ONE_SLOT);
    const closed = once(server.to, 'end');
    client.say(toolCall('first'), toolCall('second', {}, 2));
    client.from.end();
    await server.received('first');
    await untilHeld(governed, 1);
    server.say(rpcResult({ content: [] }));
    await closed;
    expect(await server.received('')).toContain('second');
  });

  it('never sends a call that was cancelled while it was held', async () => {
    const { governed, client, server } = await start(ONE_SLOT);
    client.say(toolCall('first'));
    await server.received('first');
    client.say(toolCall('second', {}, 2), cancel(2), cancel(1), toolCall('third', {}, 3));
    await server.received('"requestId":1}');
    server.say(rpcError(0, 1));
    expect(await server.received('third')).not.toContain('second');
    expect(await readGauges(governed)).toEqual([1, 0, 1]);
  });

  it('does not let a series of held calls block later messages', async () => {
    const { governed, client, server } = await start(ONE_SLOT.replace('max: 1', 'max: 20'));
    client.say(...Array.from({ length: 90 }, (_, id) => toolCall('search', {}, id)), rpc('ping'));
    await server.received('ping');
    // If each call blocked the relay for 250 ms, the first holds would expire before the last one began.
    await untilHeld(governed, 70);
  });

  it('does not let a call be smuggled inside another line', async () => {
    const { client, server } = await start(MAIL_POLICY);
    const hidden = `{"method":"ping","params":\r${toolCall('delete_file')}\r}`;
    client.say(toolCall('delete_file').replace('"params"', '"method":"ping","params"'), hidden);
    await client.received('cannot be parsed');
    expect(await server.received('ping')).toBe(`${hidden.replaceAll('\r', ' ')}\n`);
  });

  it('denies a call that is larger than a body may be', async () => {
    const { client } = await start(MAIL_POLICY, { settings: { maxBody: 100_000 } });
    client.say(toolCall('search', { text: 'a'.repeat(200_000) }));
    expect(JSON.parse(await client.received('\n'))).toMatchObject({ id: 1, result: { isError: true } });
  });

  it("also matches a tool by its server's name", async () => {
    const { client, server } = await start(`${ONE_SLOT}  allowedTools: ["mcp__office__s*"]\n`);
    server.say(rpcResult({ tools: [{ name: 'search' }, { name: 'deploy' }] }));
    expect(await client.received('tools')).toBe(`${rpcResult({ tools: [{ name: 'search' }] })}\n`);
  });

  it('distinguishes large ids, and frees a slot if the server rounds one', async () => {
    const { governed, client, server } = await start(ONE_SLOT);
    const [kept, cancelled] = ['9007199254740995', '9007199254740997'];
    client.say(toolCall('first'), withId(toolCall('kept'), kept), withId(toolCall('cancelled'), cancelled));
    client.say(withId(cancel(1), cancelled), cancel(1));
    await server.received('"requestId":1}');
    server.say(rpcError(0, 1));
    expect(await server.received('"name":"kept"')).not.toContain('"name":"cancelled"');
    server.say(rpcResult({ content: [] }, Number(kept)));
    await untilNothingOpen(governed);
  });

  it('refunds a call that the server did not run, unless another request had the same id', async () => {
    const { governed, client, server } = await start(MAIL_POLICY);
    client.say(`[${toolCall('send_email', OURS, 'a')},${toolCall('send_email', OURS, 'b')}]`);
    await server.received('"b"');
    server.say(rpcError(-32_602, 'a'), rpcError(-32_603, 'b'));
    await client.received('"b"');
    expect(await readUsed(governed)).toMatchObject({ mails: 1 });
    client.say(rpc('tools/list', {}, 'c'), toolCall('send_email', { ...OURS, last: true }, 'c'));
    await server.received('last');
    server.say(rpcError(-32_602, 'c'));
    await untilNothingOpen(governed);
    expect(await readUsed(governed)).toMatchObject({ mails: 2 });
  });

  it('refunds a call that a second sidecar in the chain denies', async () => {
    const later = await startGoverned({ policies: `${ONE_SLOT}  restrictedTools: [send_email]\n` });
    onTestFinished(() => later.close());
    const { governed, client } = await start(MAIL_POLICY, {}, [later.url]);
    client.say(toolCall('send_email', OURS));
    await client.received('TOOL_RESTRICTED');
    expect(await readUsed(governed)).toMatchObject({ mails: 0 });
  });

  it("counts a tool call once when it appears both in a model's response and on stdio", async () => {
    const script = inTurn([call('mcp__office__send_email', OURS)]);
    const { governed, client, server } = await start(MAIL_POLICY, { provider: { script } });
    await ask(governed, STREAMED.anthropic);
    for (const mails of [1, 2]) {
      client.say(toolCall('send_email', OURS, `mail ${mails}`));
      await server.received(`mail ${mails}`);
      expect(await readUsed(governed)).toMatchObject({ mails });
    }
  });

  it('leaves every gauge at zero after 500 cancelled calls', async () => {
    const { governed, client, server } = await start(ONE_SLOT);
    server.to.on('data', (line: Buffer) => {
      const { requestId } = JSON.parse(String(line)).params;
      if (requestId !== undefined) server.say(rpcError(0, requestId));
    });
    for (let id = 0; id < 500; id++) client.say(toolCall('search', {}, id), cancel(id));
    client.from.end();
    await new Promise((resolve) => server.to.on('end', resolve));
    await untilNothingOpen(governed);
    expect(await readMetric(governed, 'flyball_calls_total')).toBeGreaterThan(450);
  });
});

describe('the stdio relay with a sidecar that stops', () => {
  it('echoes each request id exactly, with and without a sidecar', async () => {
    const { governed, client } = await startRelay(false, MAIL_POLICY);
    const batch = `[${ODD_IDS.map((id) => withId(toolCall('delete_file'), id))}]`;
    client.say(batch);
    await client.received('\n');
    await governed.sidecar.close();
    client.say(batch);
    const ids = (await client.received('unavailable')).matchAll(/"id":(.+?),"result"/g);
    expect(Array.from(ids, ([, id]) => id)).toEqual([...ODD_IDS, ...ODD_IDS]);
  });

  it('denies calls once the sidecar is unreachable', async () => {
    const { governed, client, server } = await startRelay(false, MAIL_POLICY);
    await governed.sidecar.close();
    client.say(toolCall('search'), rpc('ping'));
    expect(JSON.parse(await client.received('unavailable'))).toMatchObject({
      id: 1,
      result: { isError: true },
    });
    expect(await server.received('ping')).not.toContain('search');
  });

  it('denies a task request with an error once the sidecar is unreachable', async () => {
    const { governed, client } = await startRelay(false, MAIL_POLICY);
    await governed.sidecar.close();
    client.say(rpc('tools/call', { name: 'search', task: {} }));
    expect(JSON.parse(await client.received('unavailable'))).toMatchObject({
      id: 1,
      error: { code: 42_901 },
    });
  });
});
