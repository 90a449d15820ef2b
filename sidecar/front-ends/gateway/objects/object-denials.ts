// The denials that keep callers' stored objects apart.

import { unavailable } from '../../../../core/decide/deny.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { denial, randomJitter } from '../../../call/denials.ts';
import { describeForCallers } from '../../../state/sqlite-problem.ts';

export const NOT_OWNED = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  'The request names a stored object, such as a file or a batch, that belongs to another user of this gateway: use your own.',
);

export const INPUT_NOT_CHECKED = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  "The batch's input refers to another user's objects, or was not checked: upload it in one request, as plain JSON Lines with the purpose batch. If it names responses, split it below --max-body.",
);

/** `cause` is an error message, without a final period. */
export function ownersUnavailable(cause: string): Denial {
  const detail = `The gateway cannot tell its users' stored objects apart: ${cause}.`;
  return unavailable('OWNERS_UNAVAILABLE', randomJitter(), detail);
}

/** The denial for an error of the owners' store. */
export function ownerStoreFailed(error: unknown): Denial {
  return ownersUnavailable(describeForCallers(error));
}
