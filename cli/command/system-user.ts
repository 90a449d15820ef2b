// Determines the user name recorded for admin actions.

import { userInfo } from 'node:os';
import { attempt } from '../../core/common/attempt.ts';

/** The login name of this user, or the uid if it has no name, as in some containers. */
export function systemUser(): string {
  return attempt(() => userInfo().username) ?? `uid ${process.getuid?.() ?? 'unknown'}`;
}
