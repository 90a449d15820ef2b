// The files that a pod's sidecar writes for its agents and for its own next start.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { connect, rootCertificates } from 'node:tls';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../../core/common/time-units.ts';
import { addedTrustVariables } from '../../../../lib/agent-env/capture-variables.ts';
import type { Captured } from '../../../../sidecar/front-ends/capture/captured.ts';
import { createCertificates } from '../../../../sidecar/front-ends/capture/certificates.ts';
import type { CaptureContext } from '../../../../sidecar/front-ends/capture/open-capture.ts';
import { openPodCapture, type PodCapture } from '../../../../sidecar/front-ends/capture/pod-capture.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { openUpstreams } from '../../../../sidecar/upstream/upstream-table.ts';
import { temporaryFolder } from '../../../temporary-folder.ts';
import { testClock } from '../../../time/test-clock.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { defaultSettings } from '../../defaults.ts';

useVirtualTime();

type Start = {
  readonly settings?: Partial<SidecarSettings>;
  readonly days?: number;
  readonly proxy?: string;
};

function createPod(given: Partial<PodCapture> = {}) {
  const pod = {
    mode: 'hooks',
    port: 0,
    hookFolder: temporaryFolder(),
    stateFolder: temporaryFolder(),
    ...given,
  } as const;
  const warnings: string[] = [];
  const log = { warn: (message: string, fields?: object) => warnings.push(message + JSON.stringify(fields)) };
  const read = (name: string): string => readFileSync(join(pod.hookFolder, name), 'utf8');
  const start = async ({ settings, days = 0, proxy = '' }: Start = {}) => {
    const table = openUpstreams({ ...defaultSettings(), ...settings }, PROVIDERS, new Map(), log);
    const options = { ...table.options, proxy: { httpProxy: '', httpsProxy: proxy, noProxy: '' } };
    const { close, port } = await openPodCapture(pod, {
      table: { ...table, options },
      // A stub is enough, because no request is sent.
      proxy: { accept: () => undefined } as unknown as CaptureContext['proxy'],
      ownProxy: undefined,
      clock: { ...testClock(), wallMs: () => Date.now() + days * DAY_MS },
      log,
    });
    onTestFinished(close);
    const told: Captured = JSON.parse(read('capture.json'));
    return { ...told, port };
  };
  return { ...pod, warnings, read, start, saved: join(pod.stateFolder, 'capture-certificates.json') };
}

async function isTrusted(port: number, ca: string): Promise<boolean> {
  const socket = connect({ host: '127.0.0.1', port, servername: 'api.openai.com', ca });
  onTestFinished(() => void socket.destroy());
  return once(socket, 'secureConnect').then(
    () => true,
    () => false,
  );
}

it("the pod's CA stays valid for a restarted sidecar, but not for another pod's sidecar", async () => {
  const pod = createPod();
  const { ca } = await pod.start();
  expect(await isTrusted((await pod.start({ days: 700 })).port, ca)).toBe(true);
  expect(await isTrusted((await createPod().start()).port, ca)).toBe(false);
});

// With --use-openssl-ca, Node reads SSL_CERT_DIR as OpenSSL does: as a list of folders with hashed names.
it.each([
  ['Node', []],
  ['OpenSSL', ['--use-openssl-ca']],
])("in mode `auto`, %s trusts the pod's CA, also after a restart", async (_, flags) => {
  const { start, hookFolder } = createPod({ mode: 'auto' });
  await start();
  const { port } = await start();
  const { SSL_CERT_DIR, ...forNode } = addedTrustVariables(hookFolder);
  const env = { SSL_CERT_DIR, ...(flags.length === 0 && forNode) };
  const script = `tls.connect({ host: '127.0.0.1', port: ${port}, servername: 'api.openai.com' }, () => process.exit())`;
  expect(await promisify(execFile)(process.execPath, [...flags, '-e', script], { env })).toEqual({
    stdout: '',
    stderr: '',
  });
});

it('the hook files are world-readable, and the private key is readable only by the sidecar', async () => {
  const { start, hookFolder, read, saved } = createPod();
  await start();
  const files = readdirSync(hookFolder).sort();
  expect(files).toEqual(['capture.json', 'flyball_capture.py', 'preload.cjs', 'sitecustomize.py']);
  expect(files.map((name) => statSync(join(hookFolder, name)).mode & 0o777)).toEqual(files.map(() => 0o644));
  expect(files.map(read).join()).not.toContain('PRIVATE KEY');
  expect(statSync(saved).mode & 0o777).toBe(0o600);
});

it('a sidecar restarted with additional hosts keeps the CA, and warns that the added hosts require a new pod', async () => {
  const { start, warnings } = createPod();
  const first = await start();
  const second = await start({
    settings: { upstreams: new Map([['crm', new URL('https://crm.test:8443/')]]) },
  });
  expect(second).toEqual({ ...first, port: second.port });
  expect(warnings).toEqual([expect.stringMatching(/until the pod is replaced.*crm\.test/)]);
});

it('a pod with certificates saved in format 1 keeps its CA, and intercepts only the hosts that those certificates cover', async () => {
  const { start, saved, warnings } = createPod({ mode: 'all' });
  const names = ['api.openai.com', '*.openai.azure.com'];
  const { ca, key, servers } = createCertificates(names, Date.now());
  const stored = JSON.stringify({ format: 1, names, ca, cert: servers[0]?.cert, key });
  writeFileSync(saved, stored);
  const told = await start({ proxy: 'http://127.0.0.1:1' });
  expect(told).toMatchObject({ ca, names });
  expect(await isTrusted(told.port, ca)).toBe(true);
  expect(readFileSync(saved, 'utf8')).toBe(stored);
  expect(warnings).toEqual([expect.stringMatching(/until the pod is replaced.* and \d+ more/)]);
  // The tunnel is not intercepted with a certificate for other names. It is forwarded to the pod's proxy, which is
  // down.
  const tunnel = createConnection(told.port, '127.0.0.1');
  tunnel.write('CONNECT api.deepseek.com:443 HTTP/1.1\r\nhost: api.deepseek.com:443\r\n\r\n');
  expect(String(await once(tunnel, 'data'))).toMatch(/^HTTP\/1.1 502/);
  tunnel.destroy();
});

it('no certificate needs more name constraint comparisons than Go and rustls allow', async () => {
  const { start, saved } = createPod();
  const { names } = await start();
  const { servers } = JSON.parse(readFileSync(saved, 'utf8'));
  expect(names.length ** 2).toBeGreaterThan(250_000);
  for (const server of servers) expect(server.names.length * names.length).toBeLessThan(250_000);
});

it.each([
  ['about to expire', 780, (text: string) => text],
  ['damaged', 0, (text: string) => text.slice(0, -9)],
])(
  'replaces unusable certificates (%s) once, and logs a warning that contains no private key',
  async (_, days, change) => {
    const { start, saved, warnings } = createPod();
    const first = await start();
    writeFileSync(saved, change(readFileSync(saved, 'utf8')));
    const second = await start({ days });
    expect(second.ca).not.toBe(first.ca);
    expect((await start({ days })).ca).toBe(second.ca);
    expect(warnings).toEqual([expect.stringMatching(/replace the pod\{"file":"[^"]+"\}$/)]);
  },
);

it("in mode `all`, agents trust the public roots, the sidecar's CA, and pod CAs added later", async () => {
  const file = join(temporaryFolder(), 'company.pem');
  const { start, read } = createPod({ mode: 'all' });
  const { ca } = await start({ settings: { podCas: file } });
  expect(read('NODE_EXTRA_CA_CERTS.pem')).toBe(ca);
  const company = createCertificates(['corp.test'], Date.now()).ca.trim();
  writeFileSync(file, company);
  await advance(10_000);
  expect(read('NODE_EXTRA_CA_CERTS.pem')).toBe(`${company}\n${ca}`);
  for (const each of [rootCertificates[0], company, ca]) expect(read('SSL_CERT_FILE.pem')).toContain(each);
});

it("a sidecar fails to start if it cannot write the hook files or if its proxy setting is the sidecar's own address", async () => {
  const { start, hookFolder } = createPod();
  await expect(start({ proxy: 'http://127.0.0.1:0' })).rejects.toThrow('points to this sidecar');
  rmSync(hookFolder, { recursive: true });
  await expect(start()).rejects.toThrow('failed to write the capture hooks');
});

// Only Linux has loopback addresses besides 127.0.0.1.
it.runIf(process.platform === 'linux')(
  'a tool server is captured on any port, at a listener that survives a restart',
  async () => {
    const urls = [
      'http://db.test:5432',
      'https://db.test:3306',
      'http://other.test:5432',
      'http://db.test:8123',
    ];
    const settings = { upstreams: new Map(urls.map((url, at) => [`db${at}`, new URL(url)])) };
    const { start } = createPod();
    const { addresses, names, tools, port } = await start({ settings });
    const declared = urls.map((url) => new URL(url).host);
    expect([addresses, names]).toEqual([
      expect.arrayContaining(declared),
      expect.arrayContaining(['db.test']),
    ]);
    expect(tools).toMatchObject(declared.map((address) => ({ addresses: [address], port })));
    const hosts = tools.map(({ host }) => host);
    expect(new Set(hosts).size).toBe(urls.length);
    expect((await start({ settings })).tools.map(({ host }) => host)).toEqual(hosts);
  },
);

it("connections to a model's host are never relayed, even if a tool is declared there", async () => {
  const upstreams = new Map([
    ['files', new URL('https://api.groq.com/files')],
    ['openai', new URL('http://models.test:9042/v1')],
    ['admin', new URL('http://models.test:9042/admin')],
  ]);
  const { addresses, tools } = await createPod().start({ settings: { upstreams } });
  expect([addresses, tools]).toEqual([expect.arrayContaining(['models.test:9042']), []]);
});

it('a captured connection in another protocol logs why it failed', async () => {
  const { start, warnings } = createPod();
  const socket = createConnection((await start()).port, '127.0.0.1');
  await once(socket.end('*1\r\n$4\r\nPING\r\n').resume(), 'close');
  expect(warnings).toEqual([expect.stringMatching(/does not use HTTP/)]);
});
