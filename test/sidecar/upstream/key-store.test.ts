import { rootCertificates } from 'node:tls';
import { expect, it } from 'vitest';
import { fromKeyStore, toKeyStore } from '../../../sidecar/upstream/key-store.ts';

const withoutSpaces = (pem: string): string => pem.replaceAll(/\s/g, '');

it('every public root certificate round-trips through a trust store', () => {
  expect(fromKeyStore(toKeyStore(rootCertificates)).map(withoutSpaces)).toEqual(
    rootCertificates.map(withoutSpaces),
  );
});

it('a truncated trust store yields only its complete certificates', () => {
  expect(fromKeyStore(toKeyStore(rootCertificates.slice(0, 2)).subarray(0, -100))).toHaveLength(1);
});
