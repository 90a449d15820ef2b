// The name under which commands record what this user does.

import { userInfo } from 'node:os';

/** The login name of this user, or the uid if it has no name, as in some containers. */
export function systemUser(): string {
  try {
    return userInfo().username;
  } catch {
    return `uid ${process.getuid?.() ?? 'unknown'}`;
  }
}
