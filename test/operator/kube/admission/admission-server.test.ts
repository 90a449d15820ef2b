// Tests the webhook server against any client that can reach its port.

import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createInstruments } from '../../../../lib/runtime/instruments.ts';
import { createTelemetry, type Telemetry } from '../../../../lib/runtime/telemetry.ts';
import { AdmissionServer } from '../../../../operator/kube/admission/admission-server.ts';
import { createAuthority, issue } from '../../../../operator/kube/certificates/certificate-authority.ts';
import { OPERATOR_METRICS } from '../../../../operator/kube/metrics.ts';
import { createAuthority as createClientAuthority } from '../../../certificate.ts';
import { SILENT } from '../../../silent-log.ts';

let server: AdmissionServer;
let telemetry: Telemetry;
let port: number;

async function start(clientCa?: string): Promise<void> {
  const clock = createClock();
  telemetry = createTelemetry(clock);
  const authority = await createAuthority(3_600_000, Date.now());
  server = new AdmissionServer({
    certificate: await issue(authority, { names: ['127.0.0.1'], lastsMs: 3_600_000 }, Date.now()),
    clientCa,
    clock,
    log: SILENT,
    metrics: createInstruments(OPERATOR_METRICS, telemetry),
    handlers: {
      '/pods': async ({ name }) => ({ warnings: [`it is called ${name}`] }),
      '/uninstall': async () => ({}),
      '/admin': async () => ({}),
      '/policies': () => Promise.reject(new Error('a fault of ours')),
    },
  });
  port = await server.listen({ host: '127.0.0.1', port: 0 });
}

beforeEach(() => start());
afterEach(() => server.close(0));

type Answer = {
  readonly status: number | undefined;
  readonly text: string;
  readonly idle: string;
  readonly connection: string | undefined;
  readonly isReused: boolean;
};

function post(path: string, body: string | Buffer, agent?: Agent): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port, path, method: 'POST', rejectUnauthorized: false, agent };
    const sent = request(options, async (response) => {
      const text = (await response.setEncoding('utf8').toArray()).join('');
      const { connection, 'keep-alive': idle } = response.headers;
      resolve({
        status: response.statusCode,
        text,
        idle: String(idle),
        connection,
        isReused: sent.reusedSocket,
      });
    });
    sent.on('error', reject);
    sent.end(body);
  });
}

const REVIEW = JSON.stringify({ apiVersion: 'v1', request: { uid: 'u', name: 'a' } });

describe('the webhook server', () => {
  it('responds to a review and keeps connections alive longer than the API server does', async () => {
    const { status, text, idle } = await post('/pods', REVIEW);
    expect(status).toBe(200);
    const response = { uid: 'u', allowed: true, warnings: ['it is called a'] };
    expect(JSON.parse(text)).toEqual({ apiVersion: 'v1', response });
    expect(idle).toBe('timeout=120');
  });

  it.each<[string, string, string | Buffer, number]>([
    ['an unknown path', '/', REVIEW, 404],
    ['a path named after an Object.prototype member', '/constructor', REVIEW, 404],
    ['invalid JSON', '/pods', '{', 400],
    ['JSON that is not a review', '/pods', '[]', 400],
    ['an empty body', '/pods', '', 400],
    ['a small body that expands when parsed', '/pods', `[${'{},'.repeat(2 ** 21)}{}]`, 400],
    ['an endless body', '/pods', Buffer.alloc(9 * 2 ** 20, ' '), 413],
    ['a request that makes the handler fail', '/policies', REVIEW, 500],
  ])('survives %s', async (_what, path, body, status) => {
    const answer = await post(path, body);
    expect(answer.status).toBe(status);
    expect(answer.text).not.toContain('a fault of ours');
    expect((await post('/pods', REVIEW)).status).toBe(200);
  });

  it('counts requests under the metric names that dashboards use', async () => {
    for (const body of [REVIEW, REVIEW, '{']) await post('/pods', body);
    await post('/nowhere', REVIEW);
    const lines = (await telemetry.scrape()).split('\n');
    const told = lines.filter((line) => line.startsWith('controller_runtime_webhook_requests_total{'));
    expect(told).toEqual([
      'controller_runtime_webhook_requests_total{webhook="/pods",code="200"} 2',
      'controller_runtime_webhook_requests_total{webhook="/pods",code="400"} 1',
    ]);
    expect(lines).toContain('controller_runtime_webhook_latency_seconds_count{webhook="/pods"} 3');
  });
});

describe('a draining server', () => {
  const HOUR_MS = 3_600_000;

  /** A client that reuses connections, as the API server does. */
  function createPool(): Agent {
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    return agent;
  }

  it('serves one more request on an idle connection, tells the client to close it, and accepts new connections', async () => {
    const pool = createPool();
    await post('/pods', REVIEW, pool);
    const stopped = server.drain({ quietMs: 500, maxMs: HOUR_MS }).then(() => server.close(0));
    const served = { status: 200, connection: 'close' };
    expect(await post('/pods', REVIEW, pool)).toMatchObject({ ...served, isReused: true });
    expect(await post('/admin', REVIEW, pool)).toMatchObject({ ...served, isReused: false });
    await stopped;
  });

  it('stops at its deadline even if requests keep arriving', async () => {
    await post('/pods', REVIEW, createPool());
    await expect(server.drain({ quietMs: HOUR_MS, maxMs: 10 })).resolves.toBeUndefined();
  });

  it('stops immediately if it never received a request', async () => {
    await expect(server.drain({ quietMs: HOUR_MS, maxMs: HOUR_MS })).resolves.toBeUndefined();
  });
});

it('with a client CA, serves only its certificates, also in a resumed session and after a renewal', async () => {
  const [own, other] = [await createClientAuthority(), await createClientAuthority()];
  for (const each of [own, other]) onTestFinished(each.remove);
  await server.close(0);
  await start(readFileSync(own.certFile, 'utf8'));
  server.renew(await createAuthority(3_600_000, Date.now()));
  const statuses = [];
  for (const files of [await own.issue('api'), await other.issue('api'), undefined]) {
    // An agent resumes its TLS session on the second connection.
    const agent = new Agent(
      files && { cert: readFileSync(files.certFile), key: readFileSync(files.keyFile) },
    );
    for (const path of ['/pods', '/admin']) statuses.push((await post(path, REVIEW, agent)).status);
  }
  expect(statuses).toEqual([200, 200, 401, 401, 401, 401]);
});
