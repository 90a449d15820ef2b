import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { DAY_MS } from '../../core/common/time-units.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { createInstruments } from '../../lib/runtime/instruments.ts';
import { createTelemetry } from '../../lib/runtime/telemetry.ts';
import {
  type CertificateSources,
  observeCertificates,
  toEtcdSources,
} from '../../operator/certificate-metrics.ts';
import { createAuthority } from '../../operator/kube/certificates/certificate-authority.ts';
import { Certificates } from '../../operator/kube/certificates/certificates.ts';
import { EtcdCertificates } from '../../operator/kube/certificates/etcd-certificates.ts';
import { CONTROL_METRICS } from '../../operator/metrics.ts';

const NOW_MS = Date.parse('2026-01-01T00:00:00Z');

/** The days until each certificate expires, as a scrape shows them. */
async function scrapeDays(sources: CertificateSources): Promise<Record<string, number>> {
  const telemetry = createTelemetry(createClock());
  observeCertificates(createInstruments(CONTROL_METRICS, telemetry), sources, () => NOW_MS);
  const samples = (await telemetry.scrape()).matchAll(/_remaining_seconds\{certificate="(.+)"\} (\S+)/g);
  return Object.fromEntries([...samples].map(([, name, seconds]) => [name, Number(seconds) / 86_400]));
}

it('the manual lists the lifetimes of the certificates that an operator creates', async () => {
  // An API server without Secrets.
  const client = { send: async () => ({}) };
  const own = await Certificates.open({
    client,
    clock: { wallMs: () => NOW_MS },
    namespace: 'a',
    names: ['a'],
  });
  const etcd = new EtcdCertificates({ client, namespace: 'a', name: 'etcd' });
  await etcd.renew(NOW_MS);
  const page = readFileSync(new URL('../../docs/kubernetes/certificates.md', import.meta.url), 'utf8');
  const rows = [...page.matchAll(/^\| `([a-z-]+)` \|.*\| (\d+) days \|/gm)];
  expect(
    await scrapeDays({ ...own.sources, ...toEtcdSources({ urls: [], readTls: () => etcd.files }, etcd) }),
  ).toEqual(Object.fromEntries(rows.map(([, name, days]) => [name, Number(days)])));
});

it('a CA bundle expires when its last certificate does, and a chain when its first one does', async () => {
  const pairs = [
    await createAuthority(9 * DAY_MS, NOW_MS),
    await createAuthority(DAY_MS, NOW_MS - 3 * DAY_MS),
  ];
  const both = (): string => pairs.map(({ cert }) => cert).join('\n');
  expect(await scrapeDays({ 'hub-ca': both, 'hub-client': both })).toEqual({ 'hub-ca': 9, 'hub-client': -2 });
});

it('a missing or damaged certificate does not break the scrape', async () => {
  const { cert } = await createAuthority(DAY_MS, NOW_MS);
  const days = await scrapeDays({
    server: () => undefined,
    'hub-ca': () => readFileSync('/no/such/file'),
    'hub-client': () => '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----',
    ca: () => cert,
  });
  expect(days).toEqual({ ca: 1 });
});
