import { expect, it } from 'vitest';
import { toConfirmedResults } from '../../../cli/confirm/confirmed-action.ts';
import { machineAt } from '../../../cli/machine/machine.ts';

it('names all the processes that failed for the same cause in one message', () => {
  const statuses = [403, 401, 403, 403];
  const { sidecars } = machineAt(...statuses.map((_, at) => new URL(`http://s${at}`)));
  const { problems } = toConfirmedResults(
    new Map(sidecars.map((sidecar, at) => [sidecar, { kind: 'rejected', status: statuses[at] ?? 0 }])),
  );
  expect(problems).toEqual([
    expect.stringMatching(/^each of http:\/\/s0, http:\/\/s2, http:\/\/s3 has no confirmation code/),
    'http://s1 requires its confirmation code for this action',
  ]);
});
