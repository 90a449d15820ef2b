// Export targets for tests: a small receiver, or with OTELCOL_BIN (`make otel-test`) the OpenTelemetry Collector. Both
// stop when the test ends.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { createFolder } from '../../../folder.ts';
import { decodeOtlp } from './otlp-decoder.ts';

export type TestCollector = {
  readonly url: URL;
  /** Stops the collector. Resolves to everything that it received, as OTLP JSON with one request per line. */
  finish(): Promise<string>;
};

/** Starts a server on a free port. */
export async function serve(listener: RequestListener, tls?: ServerOptions): Promise<URL> {
  const server = tls === undefined ? createServer(listener) : createTlsServer(tls, listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  // A TCP server's address is always an AddressInfo.
  return new URL(`${tls ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

/** Starts an OTLP receiver. Any request that it cannot decode fails the test. */
export async function startReceiver(
  tls?: ServerOptions,
): Promise<TestCollector & { readonly headers: IncomingHttpHeaders[] }> {
  const lines: string[] = [];
  const problems: unknown[] = [];
  const headers: IncomingHttpHeaders[] = [];
  const url = await serve(async (request, response) => {
    try {
      lines.push(JSON.stringify(decodeOtlp(request.url ?? '', await buffer(request))));
      headers.push(request.headers);
    } catch (error) {
      problems.push(error);
    }
    response.end();
  }, tls);
  const finish = async (): Promise<string> => {
    expect(problems).toEqual([]);
    return lines.join('\n');
  };
  return { url, headers, finish };
}

export function startCollector(): Promise<TestCollector> {
  const program = process.env.OTELCOL_BIN;
  return program ? startRealCollector(program) : startReceiver();
}

async function startRealCollector(program: string): Promise<TestCollector> {
  const folder = createFolder();
  const file = folder.pathOf('exported.json');
  const pipeline = { receivers: ['otlp'], exporters: ['file'] };
  folder.write(
    'config.yaml',
    JSON.stringify({
      receivers: { otlp: { protocols: { http: { endpoint: '127.0.0.1:0' } } } },
      exporters: { file: { path: file } },
      service: {
        telemetry: { metrics: { level: 'none' } },
        pipelines: { traces: pipeline, metrics: pipeline },
      },
    }),
  );
  const child = spawn(program, ['--config', folder.pathOf('config.yaml')], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = once(child, 'close');
  onTestFinished(async () => {
    child.kill();
    await ended;
    folder.remove();
  });
  let log = '';
  const port = await new Promise((resolve, reject) => {
    child.stderr.on('data', (text) => {
      log += text;
      if (log.includes('Everything is ready')) resolve(/"endpoint": "127.0.0.1:(\d+)"/.exec(log)?.[1]);
    });
    ended.then(() => reject(new Error(`the collector ended: ${log}`)), reject);
  });
  const finish = async (): Promise<string> => {
    child.kill();
    await ended;
    expect(log).not.toMatch(/\t(?:warn|error)\t/);
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  };
  return { url: new URL(`http://127.0.0.1:${port}`), finish };
}
