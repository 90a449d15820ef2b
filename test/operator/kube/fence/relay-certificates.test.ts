import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { DAY_MS } from '../../../../core/common/time-units.ts';
import { Certificates } from '../../../../operator/kube/certificates/certificates.ts';
import { renewRelayCertificate } from '../../../../operator/kube/fence/relay-certificates.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { FakeApi } from '../fake-api.ts';

const SECRET = '/api/v1/namespaces/agents/secrets/flyball-relay';

it("a relay's certificate stays trusted for a month ahead, over two years and a new installation", async () => {
  const [api, start] = [new FakeApi(), new VirtualClock().wallMs()];
  let wallMs = start;
  const open = (namespace: string) =>
    Certificates.open({ client: api, clock: { wallMs: () => wallMs }, namespace, names: ['a'] });
  let certificates = await open('flyball');
  const serials = new Set<string>();
  api.put(SECRET, {});
  for (let day = 0; day < 730; day += 10) {
    wallMs = start + day * DAY_MS;
    if (day === 500) certificates = await open('reinstalled');
    await certificates.renew();
    await renewRelayCertificate(api, certificates, 'agents');
    const own = new X509Certificate(atob(String(mapOf(api.at(SECRET)?.data)['tls.crt'])));
    const authorities = certificates.trusted.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem));
    const signer = authorities.find(({ publicKey }) => own.verify(publicKey));
    expect(own.subjectAltName).toBe('DNS:flyball-relay.agents.svc');
    expect(
      Math.min(Date.parse(own.validTo), Date.parse(signer?.validTo ?? '')) - wallMs,
    ).toBeGreaterThanOrEqual(29 * DAY_MS);
    serials.add(own.serialNumber);
  }
  expect(serials.size).toBeLessThan(15);
});
