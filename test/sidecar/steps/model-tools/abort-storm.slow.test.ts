// An agent may disconnect while a tool call is streaming, while it is held, or during the follow-up request.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { call, inTurn, say } from '../../../../examples/provider/script/script.ts';
import { ABORTS } from '../../../storm.ts';
import { readGauges, untilOpen } from '../../front-ends/http/books.ts';
import { everyUpstream } from '../../front-ends/http/scripted-upstream.ts';
import { policyOf } from '../../governed.ts';
import { ask, noDeletes, STREAMED, start } from './forms.ts';

const AT_ONCE = 24;

const POLICIES = noDeletes([
  '{name: slots, unit: Concurrency, max: 1000}',
  '{name: mails, match: {tools: [send_email]}, unit: ToolCalls, rates: [{limit: 5, window: 1s}]}',
]);

it.each(Object.values(STREAMED))(
  `${ABORTS} aborted streams leave every gauge at zero: $name`,
  {
    timeout: 240_000,
  },
  async (form) => {
    const script = inTurn([say('¶'), call('send_email', {})], [say('¶'), call('delete_file', {})]);
    const plain = await start({
      policies: policyOf(['{name: a, unit: Concurrency, max: 1}']),
      provider: { script },
    });
    const [held, restricted] = [await ask(plain, form), await ask(plain, form)];
    const body = JSON.stringify(form.body);
    const agents = new Map<number, Socket>();
    let askedAgain = 0;
    const upstream = createServer(({ headers }, response) => {
      const number = Number(headers['x-number']);
      response.setHeader('content-type', 'text/event-stream');
      if (Number(headers['content-length']) > body.length) {
        askedAgain += 1;
        agents.get(number)?.resetAndDestroy();
      } else if (number % 3 === 0) response.end(restricted);
      else if (number % 3 === 1) response.end(held);
      else response.write(restricted.slice(0, restricted.indexOf('delete_file') + 150));
    });
    await once(upstream.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void upstream.close().closeAllConnections());
    const url = `http://127.0.0.1:${(upstream.address() as AddressInfo).port}`;
    const governed = await start({ policies: POLICIES, settings: { upstreams: everyUpstream({ url }) } });

    let started = 0;
    const work = async (): Promise<void> => {
      while (started < ABORTS) {
        const number = started++;
        const socket = connect(governed.sidecar.port, '127.0.0.1');
        agents.set(number, socket);
        socket.write(
          `POST ${form.path} HTTP/1.1\r\nhost: 127.0.0.1\r\nx-number: ${number}\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
        );
        socket.on('data', (data) => number % 3 > 0 && data.includes('¶') && socket.resetAndDestroy());
        await once(socket, 'close');
        agents.delete(number);
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    // Google continues a call whose client has disconnected, so the sidecar reads it until it ends.
    if (form.path.startsWith('/gemini/')) upstream.close().closeAllConnections();
    await untilOpen(governed, 0);
    expect(askedAgain).toBeGreaterThanOrEqual(ABORTS / 3);
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
  },
);
