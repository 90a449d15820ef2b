import { expect, it } from 'vitest';
import { toRevocations } from '../../../core/stops/revocations.ts';

const key = 'claim:jti=one';

it.each([
  [{ key }, true],
  [{ key, namespace: 'team-*' }, true],
  [{ key, namespace: 'other' }, false],
  [{ key, tool: 'send_email' }, false],
  [{ key: `${key},tag:job=eval` }, false],
  [{ key: 'claim:jti=two' }, false],
  [{}, false],
])('a stop on %j revokes the token until it ends: %s', (target, expected) => {
  const isRevoked = toRevocations([{ target, untilMs: 10, by: 'ann', reason: '' }], 'team-a');
  expect([isRevoked('one', 9), isRevoked('one', 10)]).toEqual([expected, false]);
});
