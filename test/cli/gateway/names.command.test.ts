// Every command accepts the names that a token can have, and prints none of their control characters.

import { generateKeyPairSync } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { BUDGET_FLAGS } from '../../../cli/budgets/budget-actions.ts';
import { TARGET_FLAGS } from '../../../cli/stops/stop-flags.ts';
import { SqliteKeyStore } from '../../../sidecar/state/sqlite-key-store.ts';
import { createFolder } from '../../folder.ts';
import { flyball } from '../flyball.ts';

const USER = 'ben\u009b2J\u202e';

it('stop and budget add accept such a name', () => {
  for (const { user } of [TARGET_FLAGS, BUDGET_FLAGS])
    expect([USER, 'ben\u001b'].map((name) => user.parser.parse(name).kind)).toEqual(['valid', 'invalid']);
});

it('its token is issued, revoked by that name, and listed', async () => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const folder = createFolder({ key: privateKey.export({ type: 'pkcs8', format: 'pem' }) });
  onTestFinished(() => folder.remove());
  const store = new SqliteKeyStore(folder.path);
  store.create();
  store.close();
  const run = (...words: string[]) => flyball([...words, '--state', folder.path]);
  const issued = await run('token', USER, '--budget', '5', '--key', folder.pathOf('key'));
  const revoked = await run('revoke', '--user', USER);
  const listed = await run('tokens', '--json');
  expect(JSON.parse(listed.out)).toMatchObject({ user: USER, status: 'revoked' });
  expect(JSON.stringify([issued, revoked, listed])).not.toMatch(/[\u009b\u202e]/);
});
