// Tests that each kind of user-supplied file is read in the encodings that editors and shells produce.

import { createPublicKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { readExport } from '../../../cli/control/audit.ts';
import { describeFirstOdd } from '../../../lib/runtime/odd-character.ts';
import { readTextFile, readTextFileSync } from '../../../lib/runtime/text-file.ts';
import { WebhookSigner } from '../../../operator/approvals/webhook-signer.ts';
import { readContext } from '../../../operator/kube/api/kubeconfig.ts';
import { FileAccess } from '../../../operator/sidecars/file-access.ts';
import { readAccess } from '../../../sidecar/control/link/control-access.ts';
import { readUserKeys } from '../../../sidecar/identity/user-keys.ts';
import { readPriceTable } from '../../../sidecar/protocol/meter/price-file.ts';
import { ProviderKey } from '../../../sidecar/upstream/provider-key.ts';
import { createCertificate } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { LIST } from '../../prices.ts';
import { SAVED_FORMS } from '../../saved-forms.ts';
import { testClock } from '../../time/test-clock.ts';

const readPrices = (file: string) => readPriceTable(file, LIST);

const folder = createFolder();
afterAll(() => folder.remove());

const { certFile, keyFile } = await createCertificate(folder, 'own', 'IP:127.0.0.1');
const [CERT, KEY] = [readFileSync(certFile, 'utf8'), readFileSync(keyFile, 'utf8')];
const KEY_SET = JSON.stringify({ keys: [createPublicKey(CERT).export({ format: 'jwk' })] }, null, 2);
const TOKEN = `${'a'.repeat(40)}\n`;
const PRICES =
  '{\n"date": "2026-01-01",\n"models": {"mine": {"inputPerMTok": "1", "outputPerMTok": "2"}}\n}\n';
const WEBHOOK_KEY = `whsec_${Buffer.alloc(32).toString('base64')}\n`;

const ignore = (): void => undefined;
const LOG = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const NO_FILES = {
  controlToken: undefined,
  controlCa: undefined,
  controlCert: undefined,
  controlKey: undefined,
};

let written = 0;
function fileOf(content: string | Buffer): string {
  folder.write(`${++written}`, content);
  return folder.pathOf(`${written}`);
}

const sign = (file: string) => new WebhookSigner(file, { wallMs: () => 0 }).sign('id', 'body');
const connect = (controlToken: string) => readAccess({ ...NO_FILES, controlToken }, '127.0.0.1:1', false);

describe.each(SAVED_FORMS)('files saved as %s', (_form, save) => {
  const saved = (text: string): string => fileOf(save(text));

  it('text decodes correctly', async () => {
    const text = '# Grüße 😀\n\na\ufeffb\n';
    expect([await readTextFile(saved(text)), readTextFileSync(saved(text))]).toEqual([text, text]);
  });

  it('price files, key files and exports decode correctly', async () => {
    expect(await readPrices(saved(PRICES))).toEqual(await readPrices(fileOf(PRICES)));
    for (const keys of [KEY_SET, CERT]) await expect(readUserKeys(saved(keys))).resolves.toBeDefined();
    expect(new ProviderKey('openai', saved('sk-1\n'), LOG).read()).toEqual({ kind: 'key', key: 'sk-1' });
    expect(await sign(saved(WEBHOOK_KEY))).toEqual(await sign(fileOf(WEBHOOK_KEY)));
    expect(await readExport(saved('{}\n[]\n'))).toEqual(['{}', '[]']);
    const kube = { kubeApi: new URL('https://127.0.0.1:1'), kubeCa: saved(CERT), kubeToken: saved(TOKEN) };
    expect(await readContext(kube)).toMatchObject({
      cluster: { caData: btoa(CERT) },
      user: { token: TOKEN.trim() },
    });
  });

  it('a replica and a sidecar load certificates and tokens', async () => {
    const [cert, key] = [saved(CERT), saved(KEY)];
    const files = {
      tlsCert: cert,
      tlsKey: key,
      tlsCa: cert,
      tokenFile: saved(`${'b'.repeat(40)}\n${TOKEN}`),
    };
    const replica = await FileAccess.open(
      { listen: { host: '127.0.0.1', port: 0 }, ...files },
      LOG,
      testClock(),
    );
    replica.close();
    const own = { controlToken: saved(TOKEN), controlCa: cert, controlCert: cert, controlKey: key };
    const { metadata } = await readAccess(own, '127.0.0.1:1', true);
    expect(await replica.identify(metadata)).toBe('anybody');
  });
});

describe('an unparsable file', () => {
  it.each([
    [
      'prices',
      readPrices,
      PRICES.replace('"models": ', '"models":\u00a0'),
      /line 3 has .* U\+00A0 \(no-break/,
    ],
    [
      'prices',
      readPrices,
      Buffer.from(PRICES.replace('mine', 'mü'), 'latin1'),
      /line 3 has bytes that are not UTF-8/,
    ],
    ['user keys', readUserKeys, KEY_SET.replace('  ', '\u2003'), /line 2 has .* U\+2003/],
    ['a comma', readPrices, PRICES.replace('}}', '},}'), /line 3 has a comma before/],
    ['a missing comma', readPrices, PRICES.replace(',\n', '\n'), /the error is on line 3/],
    ['a webhook key', sign, `\u200b${WEBHOOK_KEY}`, /line 1 has .* U\+200B/],
    ['a token', connect, `${TOKEN.trim()}\u2060`, /^(?!.*aaaa).*line 1 has .* U\+2060/],
  ])('is reported with the cause: %s', async (_what, read, content, message) => {
    await expect(read(fileOf(content))).rejects.toThrow(message);
  });

  it('is not attributed to zero-width joiners that are part of emoji or Persian text', () => {
    expect(describeFirstOdd('👩\u200d💻 ❤\ufe0f می\u200cشود\t\r\n')).toBeUndefined();
    expect(describeFirstOdd('\r\n\ra\u200db')).toMatch(/^line 3 has .*zero-width joiner/);
  });
});
