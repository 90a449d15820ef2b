// A cancelled Bedrock stream must not leak resources, whether signed or not, over HTTP/2 or HTTP/1.1.

import { once } from 'node:events';
import { request } from 'node:http';
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { expect, it } from 'vitest';
import { ABORTS } from '../../../storm.ts';
import { readGauges, readMetric } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { until } from '../../until.ts';
import { CLAUDE, governBedrock, HELLO, ROOMY, SIGNED } from './governed-bedrock.ts';
import { API_KEY } from './mock/signature.ts';

const AT_ONCE = 64;
const SLOTS = '{name: slots, unit: Concurrency, max: 50, onLimit: {action: Hold, maxWait: 30s}}';
const BODY = JSON.stringify({ messages: HELLO.messages });
const ACTIONS = ['converse-stream', 'invoke-with-response-stream'];
const POINTS = ['sent', 'response', 'data'] as const;

async function abortOnHttp2(
  session: ClientHttp2Session,
  path: string,
  point: string,
  at: number,
): Promise<void> {
  const stream = session
    .request({ ':method': 'POST', ':path': path, 'x-call': `${at}`, ...SIGNED })
    .end(BODY);
  await once(stream, point === 'sent' ? 'finish' : point);
  stream.close(constants.NGHTTP2_CANCEL);
  await once(stream.resume(), 'close');
}

function abortOnHttp1(url: string, point: string, at: number): Promise<void> {
  return new Promise((resolve) => {
    const call = request(url, {
      method: 'POST',
      agent: false,
      headers: { authorization: `Bearer ${API_KEY}`, 'x-call': at },
    });
    call.on('error', () => undefined).on('close', resolve);
    call.on('response', (response) =>
      response.on('error', () => undefined).once('data', () => call.destroy()),
    );
    call.end(BODY, () => point === 'sent' && call.destroy());
  });
}

it.each(ACTIONS)(
  `${ABORTS} aborted streams of %s leave every gauge at zero`,
  {
    timeout: 240_000,
  },
  async (action) => {
    const { governed, mock } = await governBedrock({
      policies: policyOf([ROOMY, SLOTS]),
      settings: { awsSigning: 'any' },
    });
    mock.stallAtBytes = 500;
    // Bedrock finishes a call whose client has disconnected, and the sidecar reads it to its end.
    const aborts: Promise<void>[] = [];
    mock.resumeWhen = ({ headers }) => aborts[Number(headers['x-call'])];
    let left = ABORTS;
    const work = async (): Promise<void> => {
      const session = connect(governed.url);
      while (left > 0) {
        const at = left--;
        const [path, point = ''] = [`/bedrock/model/${CLAUDE}/${action}`, POINTS[at % 3]];
        aborts[at] =
          at % 5 === 0
            ? abortOnHttp1(governed.url + path, point, at)
            : abortOnHttp2(session, path, point, at);
        await aborts[at];
      }
      session.close();
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    await until(
      () => governed.sidecar.openCalls + mock.openStreams,
      (open) => open === 0,
    );
    expect(await readMetric(governed, 'flyball_calls_total', { outcome: 'aborted' })).toBeGreaterThan(
      0.6 * ABORTS,
    );
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
  },
);
