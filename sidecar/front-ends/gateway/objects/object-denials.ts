// The denials that keep callers' stored objects apart.

import { DAY_MS } from '../../../../core/common/time-units.ts';
import { unavailable } from '../../../../core/decide/deny.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { JOB_RECORD_MS } from '../../../../core/gateway/owner-bounds.ts';
import { toProblem } from '../../../../lib/runtime/problem.ts';
import { denial, randomJitter } from '../../../call/denials.ts';
import { describeForCallers } from '../../../state/sqlite-problem.ts';

export const NOT_OWNED = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  'The request names a stored object, such as a file or a batch, that belongs to another user of this gateway: use your own.',
);

export const JOB_WITHOUT_OWNER = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  `The batch, operation or upload has no owner, because it was not created through this gateway in the last ${JOB_RECORD_MS / DAY_MS} days: check its id, or fetch it with the provider's own API key.`,
);

export const INPUT_NOT_CHECKED = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  "The batch's input refers to another user's objects, or was not checked: upload it in one request, as plain JSON Lines with the purpose batch. If it names responses, split it below --max-body.",
);

/** `cause` is an error message, without a final period. */
function ownersUnavailable(cause: string): Denial {
  const detail = `The gateway cannot tell its users' stored objects apart: ${cause}.`;
  return unavailable('OWNERS_UNAVAILABLE', randomJitter(), detail);
}

/** The denial for an error of the owners' store. Only a bound is not worth a retry. */
export function ownerStoreFailed(error: unknown): Denial {
  const cause = describeForCallers(error);
  return toProblem(error).code === 'EXHAUSTED'
    ? denial(
        'FORBIDDEN',
        'TABLE_FULL',
        `The gateway has no room to record the object's owner, because ${cause}.`,
      )
    : ownersUnavailable(cause);
}
