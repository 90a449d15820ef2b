import { expect, it } from 'vitest';
import { toConnectionError } from '../../../lib/runtime/grpc-connection-error.ts';

it.each([
  ['Error: connect ECONNREFUSED 127.0.0.1:2379', 'connect ECONNREFUSED 127.0.0.1:2379'],
  ['Protocol error (2026-12-17T17:20:02.119Z)', 'Protocol error'],
])('extracts the cause from a gRPC connection error: %s', (last, reason) => {
  const words = `14 UNAVAILABLE: No connection established. Last error: ${last}. Resolution note: `;
  expect(toConnectionError(words)).toBe(reason);
});

it('leaves other error messages unchanged', () => {
  expect(toConnectionError('the replica stops')).toBe('the replica stops');
});
