import { expect, it } from 'vitest';
import { parseWriteOff } from '../../../core/budgets/write-off.ts';
import { BUCKET } from '../jobs/sample-job.ts';

it.each([
  ['from an earlier version that recorded none', undefined, 'sidecar-lost'],
  ['from a later version', 'meteor', 'meteor'],
])('parses the cause of a write-off %s', (_version, cause, expected) => {
  const act = {
    kind: 'write-off',
    id: 'a',
    cause,
    bucket: BUCKET,
    by: '',
    reason: '',
    atMs: 0,
    periodEndMs: 1,
  };
  const result = { outcome: 'done', units: 1, limit: 1, extra: 0, spent: 1, left: 0 };
  expect(parseWriteOff({ act, result })?.act.cause).toBe(expected);
});
