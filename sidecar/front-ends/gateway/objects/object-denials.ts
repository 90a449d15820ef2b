// The denials that keep callers' stored objects apart.

import { unavailable } from '../../../../core/decide/deny.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { toProblem } from '../../../../lib/runtime/problem.ts';
import { LostFile } from '../../../../lib/state-file/manifest.ts';
import { denial, randomJitter } from '../../../call/denials.ts';

export const NOT_OWNED = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  'The request names a stored object, such as a file or a batch, that belongs to another user of this gateway: use your own.',
);

export const INPUT_NOT_CHECKED = denial(
  'FORBIDDEN',
  'OBJECT_NOT_OWNED',
  "The batch's input refers to another user's stored objects, or was too large to check: upload it with POST /files, in files no larger than --max-body (FLYBALL_MAX_BODY), or 8 MiB at Gemini.",
);

/** `cause` is an error message, without a final period. */
export function ownersUnavailable(cause: string): Denial {
  const detail = `The gateway cannot tell its users' stored objects apart: ${cause}.`;
  return unavailable('OWNERS_UNAVAILABLE', randomJitter(), detail);
}

/** The denial for an error of the owners' store. The message of a lost file is too long for it, and has local paths. */
export function ownerStoreFailed(error: unknown): Denial {
  return ownersUnavailable(
    error instanceof LostFile
      ? 'their owners are lost. An administrator must restore them or run flyball accept-loss'
      : toProblem(error).message,
  );
}
