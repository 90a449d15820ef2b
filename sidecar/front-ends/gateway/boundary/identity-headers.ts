// Recognizes, by the words in its name, a header that may decide as whom a tool server runs a call. Each server has
// its own names for these, such as GitLab's `Sudo`, Kubernetes' `Impersonate-User` and `Stripe-Account`.

import { METHOD_OVERRIDE } from '../../../upstream/key-slot.ts';
import { isIngressHeader } from './ingress-headers.ts';
import { isPlaceholder } from './lent-key.ts';

const CREDENTIAL = /assertion|auth|cert|credential|jwt|key|passw|secret|signature|token/;
const IDENTITY =
  /admin|behalf|caller|group|identity|impersonat|login|mail|principal|role|subject|sudo|user|(?:act|acting|run)[-_]?as/;
const ACCOUNT =
  /account|customer|namespace|organi[sz]ation|(?<![a-z])org(?:id)?(?![a-z])|project|team|tenant|workspace|^stripe-context$/;
/** These make the server run another request than the one that the policies have allowed. */
const OTHER_PATH = /^x-(?:rewrite|override)-ur[il]$/;

const HARMLESS = /idempotency[-_]key$|user[-_]?agent$/;

/** These restrict a call to GitHub's MCP server, select the version of an API, or trace a call. */
const ANONYMOUS =
  /^x-mcp-(?:exclude-tools|features|insiders|lockdown|readonly|tools|toolsets)$|-version$|^(?:sentry-trace|x-correlation-id)$/;

/** Whether a header is known to neither carry a credential nor select an identity. `name` is in lower case. */
export function isAnonymous(name: string, value: string): boolean {
  const isFamiliar = ANONYMOUS.test(name) || HARMLESS.test(name) || isIngressHeader(name);
  return isPlaceholder(value) || (isFamiliar && !maySelectIdentity(name, value));
}

/** Whether a header may carry a credential, or select an identity, an account or another request. `name` is in lower case. */
export function maySelectIdentity(name: string, value: string): boolean {
  if (isPlaceholder(value)) return false;
  const words = name.replace(HARMLESS, '');
  return [CREDENTIAL, IDENTITY, ACCOUNT, OTHER_PATH, METHOD_OVERRIDE].some((pattern) => pattern.test(words));
}
