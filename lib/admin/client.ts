// An `Admin` client for a control plane.

import { Problem } from '../runtime/problem.ts';
import { ACTIONS, type Admin, type AdminAction, type InputOf, type OutputOf, ROUTES } from './admin.ts';
import {
  getRawView,
  getView,
  isForeign,
  OTHER_ACCOUNT,
  postAction,
  postRawAction,
  type ViewResponse,
} from './view-client.ts';

/** The timeout for usage queries, and for other requests that are slow on a large cluster. */
const USAGE_TIMEOUT_MS = 60_000;

/** Agents are listed from days of usage. An incident can have tens of thousands of write-offs, and a gateway as many keys. */
const SLOW_ACTIONS: ReadonlySet<AdminAction> = new Set(['agents', 'budgetHistory', 'keyRecords', 'refund']);

const ASK_FOR_LESS = 'group by fewer fields, or use a shorter time range';

const NO_RESPONSE =
  'is not responding: check that the replica and its etcd are running, and that this is its --health address';

/** Sends a POST with these headers. Never rejects. */
export type Post = (headers: Readonly<Record<string, string>>) => Promise<ViewResponse>;

export type AdminClientOptions = {
  readonly usageTimeoutMs?: number | undefined;
  /** Sends each POST, and repeats it with a confirmation code if it needs one. By default no code is sent. */
  readonly confirm?: (post: Post) => Promise<ViewResponse>;
};

/**
 * Creates an `Admin` client. `control` is the health address of a replica.
 *
 * @throws Problem (as a rejection) from any method. The message includes the fix.
 */
export function adminClient(
  control: URL,
  { usageTimeoutMs = USAGE_TIMEOUT_MS, confirm = (post) => post({}) }: AdminClientOptions = {},
): Admin {
  const send = <Action extends AdminAction>(
    action: Action,
    input: InputOf<Action>,
  ): Promise<ViewResponse> => {
    const { method, isRaw, toPath } = ROUTES[action];
    const timeoutMs = SLOW_ACTIONS.has(action) ? USAGE_TIMEOUT_MS : undefined;
    if (method === 'GET') return (isRaw ? getRawView : getView)(control, toPath(input), timeoutMs);
    return confirm((headers) =>
      (isRaw ? postRawAction : postAction)(control, toPath(input), headers, timeoutMs),
    );
  };
  const parse = <Action extends AdminAction>(
    action: Action,
    input: InputOf<Action>,
    fetched: ViewResponse,
  ): OutputOf<Action> => {
    const { topic, parseBody } = ROUTES[action];
    return parseBody(replicaBody(fetched, control, topic), input, control);
  };
  const methods = ACTIONS.map((action) => [
    action,
    async (input: InputOf<typeof action>) => parse(action, input, await send(action, input)),
  ]);
  return {
    // The cast is safe: each action has a method whose types match its route.
    ...(Object.fromEntries(methods) as Admin),
    changeBudget: async (change) => {
      const fetched = await send('changeBudget', change);
      // The replica may have stored the change before it failed.
      if (fetched.kind === 'unavailable' || hasFailed(fetched)) return { outcome: 'pending' };
      return parse('changeBudget', change, fetched);
    },
    usage: async (query) => {
      const fetched = await fetchUsage(control, query, usageTimeoutMs);
      if (!hasFailed(fetched)) return parse('usage', query, fetched);
      const causes = `either the result has too many rows (${ASK_FOR_LESS}), or etcd is unavailable`;
      throw new Problem(
        'UNAVAILABLE',
        `failed to get usage from ${control.origin}: ${causes}. See the replica's log for the cause`,
      );
    },
  };
}

/**
 * Queries the usage history of a replica or a sidecar, which may be slow.
 *
 * @throws Problem if it times out.
 */
export async function fetchUsage(
  base: URL,
  query: InputOf<'usage'>,
  timeoutMs = USAGE_TIMEOUT_MS,
): Promise<ViewResponse> {
  const fetched = await getView(base, ROUTES.usage.toPath(query), timeoutMs);
  if (fetched.kind !== 'unavailable' || !fetched.isLate) return fetched;
  throw new Problem(
    'UNAVAILABLE',
    `${base.origin} did not respond within ${timeoutMs / 1_000} s: ${ASK_FOR_LESS}`,
  );
}

function hasFailed(fetched: ViewResponse): boolean {
  return fetched.kind === 'rejected' && fetched.status === 500;
}

/** Returns the response body, or throws a Problem that includes a fix. */
function replicaBody(fetched: ViewResponse, { origin }: URL, topic: string): unknown {
  if (fetched.kind === 'answered') return fetched.body;
  const causes: Readonly<Record<number, string>> = {
    401: 'requires its confirmation code for this action',
    403: 'only accepts local requests: run this command on that machine, with 127.0.0.1 in the URL',
    404: `does not serve ${topic}: use the --health address of a control replica, or upgrade the replica`,
    500: `failed to read or write the ${topic}: check that etcd is available and not full, then try again`,
  };
  const cause = isForeign(fetched) ? OTHER_ACCOUNT : fetched.kind === 'rejected' && causes[fetched.status];
  throw new Problem('UNAVAILABLE', `${origin} ${cause || NO_RESPONSE}`);
}
