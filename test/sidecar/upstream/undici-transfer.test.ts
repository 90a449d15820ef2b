import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import { IncomingBody } from '../../../sidecar/transport/http1/incoming-body.ts';
import { createProxyDispatcher } from '../../../sidecar/upstream/proxy-dispatcher.ts';
import { createAuthority } from '../../certificate.ts';
import { POOL_OPTIONS, send } from '../transport/http1/transfers.ts';

describe('an upload to an HTTP/2 server', () => {
  it('raises no uncaught error when it is aborted during the handshake', async () => {
    const authority = await createAuthority();
    const { keyFile, certFile } = await authority.issue('upstream', 'IP:127.0.0.1');
    const ca = [readFileSync(authority.certFile, 'utf8')];
    const identity = { key: readFileSync(keyFile), cert: readFileSync(certFile) };
    authority.remove();
    const server = createSecureServer(identity, (_request, response) => response.end('ok'));
    const url = new URL(`https://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`);
    const proxy = { httpProxy: '', httpsProxy: url.origin, noProxy: '*' };
    const dispatcher = createProxyDispatcher(url, proxy, { ...POOL_OPTIONS, ca });
    const uncaught: Error[] = [];
    const onUncaught = (error: Error): void => void uncaught.push(error);
    process.on('uncaughtExceptionMonitor', onUncaught);
    onTestFinished(async () => {
      process.off('uncaughtExceptionMonitor', onUncaught);
      await dispatcher.destroy();
      server.close();
    });

    const source = { sendContinue: () => undefined, adjustFlow: () => undefined };
    const body = new IncomingBody({ framing: 5, expectation: undefined }, source);
    const { transfer } = send(dispatcher, { body });
    await once(server, 'connection');
    transfer.abort();
    await once(server, 'session');
    expect(await send(dispatcher).ended).toBe('sent 200 ok end');
    expect(uncaught).toEqual([]);
  });
});
