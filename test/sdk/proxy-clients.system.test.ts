// Real clients under `flyball run --forward-proxy`. They run in a network namespace that has only loopback, with an
// address and host names of its own.

import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { createCertificate } from '../certificate.ts';
import { FLYBALL, flyball } from '../cli/flyball.ts';
import { createFolder } from '../folder.ts';
import { policyOf } from '../sidecar/governed.ts';

const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

const URLS = ['tools', 'denied', 'rebound'].flatMap((host) => [
  `http://${host}.test/a`,
  `https://${host}.test/a`,
]);

it('curl, fetch, httpx and urllib reach allowed hosts, and show the denial of others', async () => {
  const folder = createFolder({
    'p.yaml': policyOf(['{name: denied, unit: Concurrency, max: 0, match: {upstreams: [denied.test]}}']),
    hosts: '192.0.2.7 tools.test denied.test\n127.0.0.1 localhost rebound.test\n',
  });
  onTestFinished(() => folder.remove());
  const { certFile, keyFile } = await createCertificate(folder, 'tools', 'DNS:tools.test');
  const setUp = `ip link set lo up && ip addr add 192.0.2.7/32 dev lo && mount --bind '${folder.pathOf('hosts')}' /etc/hosts`;
  const { out, err, code } = await flyball(
    [
      ...[
        '--map-root-user',
        '--net',
        '--mount',
        'sh',
        '-c',
        `PATH="$PATH:/usr/sbin:/sbin"; ${setUp} && exec "$0" "$@"`,
      ],
      ...[FLYBALL, 'run', '--forward-proxy', '--policies', folder.pathOf('p.yaml'), '--', process.execPath],
      ...[pathOf('drivers/proxy-clients.ts'), pathOf('../../.venv/bin/python'), certFile, keyFile, ...URLS],
    ],
    {
      file: 'unshare',
      env: { NODE_EXTRA_CA_CERTS: certFile, SSL_CERT_FILE: certFile, CURL_CA_BUNDLE: certFile },
    },
  );
  expect(code, err).toBe(0);
  const shows = (
    plain: string,
    tunnel: (status: number) => string,
    rebound = 'does not connect to loopback',
  ) =>
    ['hello', 'hello', plain, tunnel(403), rebound, tunnel(502)].map((text) => expect.stringContaining(text));
  const byFetch = shows(
    'LIMIT_IS_ZERO',
    (status) => `Proxy response (${status}) !== 200 when HTTP Tunneling`,
  );
  expect(JSON.parse(out)).toEqual({
    curl: shows('LIMIT_IS_ZERO', (status) => `CONNECT tunnel failed, response ${status}`),
    fetch: byFetch,
    tunnellingFetch: byFetch,
    absolute: shows('LIMIT_IS_ZERO', (status) => `"status":${status}`),
    httpx: shows('LIMIT_IS_ZERO', (status) => `httpx.ProxyError: ${status}`),
    urllib: shows('HTTP Error 403', (status) => `Tunnel connection failed: ${status}`, 'HTTP Error 502'),
  });
  expect(err).toMatch(/tools\.test/);
});
