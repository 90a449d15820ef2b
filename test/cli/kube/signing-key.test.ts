import { expect, it } from 'vitest';
import { ensureSigningKey } from '../../../cli/kube/signing-key.ts';

it('concurrent commands sign with the one key that was stored', async () => {
  let stored = '';
  const kubectl = {
    run: async () => btoa(stored),
    runWith: async (secret: string) => {
      if (stored !== '') throw new Error('already exists');
      stored = JSON.parse(secret).stringData['signing.key'];
      return '';
    },
  };
  const keys = await Promise.all([ensureSigningKey(kubectl, 'agents'), ensureSigningKey(kubectl, 'agents')]);
  expect(keys).toEqual([true, false].map((isNew) => ({ pem: stored, isNew })));
});

it('returns no key that it failed to store', async () => {
  const kubectl = { run: async () => '', runWith: () => Promise.reject(new Error('forbidden')) };
  await expect(ensureSigningKey(kubectl, 'agents')).rejects.toThrow('forbidden');
});
