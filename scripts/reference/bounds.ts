// The tables of docs/reference/bounds.md.

import { MAX_KEPT, MAX_OPEN } from '../../core/approvals/approval-books.ts';
import { MAX_ENTRIES } from '../../core/budgets/change-extras.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import { MAX_RECORDS_OF_KIND } from '../../core/gateway/key-record.ts';
import { JOB_RECORD_MS, MAX_OBJECTS } from '../../core/gateway/owner-bounds.ts';
import { MAX_OPEN_JOBS } from '../../core/jobs/job.ts';
import { KEY_BOUNDS, KEYS_FOR_EACH_USER, MAX_SHARERS, RESERVED_FRACTION } from '../../core/key/key-table.ts';
import { MAX_SUBJECTS } from '../../core/runaways/runaway-rules.ts';
import { NAMESPACE_BOUNDS } from '../../core/tasks/task-store.ts';
import { MAX_IN_NAMESPACE } from '../../lib/admin/rights.ts';
import type { TableName } from '../../lib/runtime/full-tables.ts';
import { MAX_RECORDS } from '../../operator/control-replica.ts';
import { MAX_KEY_RECORDS } from '../../operator/gateway/shared-keys.ts';
import { MAX_STOPS } from '../../operator/stops/stop-register.ts';
import { MAX_CALLER_ROWS } from '../../sidecar/front-ends/gateway/callers/caller-totals.ts';
import { MAX_AGENTS_OF_MEMBER, MAX_UNLISTED_AGENTS } from '../../sidecar/identity/agent-roster.ts';
import { MAX_VERIFIED_TOKENS } from '../../sidecar/identity/user-tokens.ts';
import { code, type Sections, table } from './markdown.ts';

type Bound = readonly [table: TableName, what: string, size: string, whenFull: string, wayOut: string];

const count = (value: number): string => value.toLocaleString('en-US');

const { maxBuckets, maxKeysPerAgent } = KEY_BOUNDS;

const BOUNDS: readonly Bound[] = [
  [
    'keys',
    'buckets in a sidecar or a replica, one for each limit and [key](policy.md#keys)',
    `${count(maxBuckets)} for verified keys, and as many for unverified keys. One agent may have ${count(maxKeysPerAgent)} in one limit.`,
    'New keys share an [overflow bucket](#overflow-buckets).',
    'Set or shorten `resetAfterIdle`.',
  ],
  [
    'keys',
    "one verified user's sessions, tools or models in one limit",
    `Up to ${count((maxBuckets * (1 - RESERVED_FRACTION)) / 2)}, and fewer as the table fills. The last ${count(maxBuckets * RESERVED_FRACTION)} buckets are for users with at most ${KEYS_FOR_EACH_USER}.`,
    "That user's new keys share an overflow bucket.",
    'Set or shorten `resetAfterIdle`.',
  ],
  [
    'objects',
    'the [owners of files and other objects](#when-an-owner-is-forgotten) at a gateway',
    `${count(MAX_OBJECTS.gateway)} in a gateway, and ${count(MAX_OBJECTS.all)} in a control plane. One user may have ${count(MAX_OBJECTS.user)}, and fewer as the table fills.`,
    'A request that creates an object gets 403 `TABLE_FULL`.',
    'Delete files, or give them an expiry when you upload them.',
  ],
  [
    'caps',
    '[users with a cap](../guides/api-key-with-a-cap.md)',
    `${count(MAX_RECORDS_OF_KIND.cap)} in a namespace`,
    '`flyball token --budget` fails for a user without a cap. If the token was signed elsewhere, its calls get 403 `TABLE_FULL`.',
    'Remove a cap with `flyball token USER --budget none`. You can always change or remove one.',
  ],
  [
    'tokens',
    'the list of `flyball tokens`, and the agent names that tokens reserve',
    `${count(MAX_RECORDS_OF_KIND.token)} tokens and ${count(MAX_RECORDS_OF_KIND.agent)} names in a namespace. A control plane has room for ${count(MAX_KEY_RECORDS)} tokens, caps and names.`,
    'A new token works, but is not listed and reserves no name.',
    'Issue tokens with fewer `--days`. An expired token is listed for as long as it was valid, up to 30 days.',
  ],
  [
    'revocations',
    'revoked tokens and users',
    `${count(MAX_RECORDS_OF_KIND.revocation)} tokens and ${count(MAX_RECORDS_OF_KIND.userRevocation)} users in a namespace`,
    '`flyball revoke` fails.',
    'Revoke the user instead of each token, or use `--revoked`.',
  ],
  [
    'agents',
    'names of agents since the process started',
    `${MAX_UNLISTED_AGENTS} at a sidecar, and ${MAX_AGENTS_OF_MEMBER} for each user at a gateway. A name in a token does not count.`,
    'A new name gets 401 `IDENTITY_INVALID`.',
    'List the names with `--agents`, or restart the process.',
  ],
  [
    'stops',
    'active [stops](../guides/stops-and-runaways.md) in a control plane',
    `${MAX_STOPS}. People with rights in one namespace may add ${MAX_IN_NAMESPACE} there.`,
    'The command fails. A stop of all agents still works.',
    'Lift stops, cover several targets with a glob, or move them into a policy. At a gateway, revoke the user instead.',
  ],
  [
    'jobs',
    '[open jobs](../explanation/limits.md#open-jobs), such as batches',
    `${count(MAX_OPEN_JOBS)} in a namespace`,
    'A new job gets 403 `ROUTE_NOT_METERED`.',
    'Fetch their results through Flyball. A job also makes room after 7 days.',
  ],
  [
    'tasks',
    'stored [tasks](api.md#tasks)',
    `${count(NAMESPACE_BOUNDS.tasks)} in a namespace, and [fewer if they are large](api.md#bounds-of-tasks)`,
    'No task is created, so the client waits for the result. A call that needs a task gets 429 until one expires.',
    'Shorten `resultTTL`.',
  ],
  [
    'approvals',
    'open [approval requests](../explanation/tool-rules.md#approvals)',
    `${count(MAX_OPEN)} in a namespace. One user may have ${count(MAX_OPEN / 4)}, and fewer as the table fills. A long call counts several times.`,
    'A call that needs a new request gets 403 `TABLE_FULL`.',
    'Approve or deny open requests.',
  ],
];

const EVICTED: readonly (readonly [what: string, size: string, effect: string])[] = [
  ["one key's top-ups and resets", `${MAX_ENTRIES}`, 'An older top-up still counts, but cannot be undone.'],
  [
    "a control plane's history of top-ups and resets",
    count(MAX_RECORDS),
    'An older top-up still counts, but is not listed.',
  ],
  [
    "a control plane's history of verdicts on approval requests",
    count(MAX_RECORDS),
    'An older verdict still applies, but is not listed.',
  ],
  [
    "a namespace's decided approval requests that have not expired",
    count(MAX_KEPT),
    'Used approvals go first. Dropping any other verdict raises the alert, and its call needs approval again. Remembered approvals are never dropped.',
  ],
  [
    'verified tokens in a sidecar or a gateway',
    count(MAX_VERIFIED_TOKENS),
    'The signature of an older token is checked again.',
  ],
  [
    "the totals that a gateway's users see of their own usage",
    `${count(MAX_CALLER_ROWS)} rows, one for each user and model or tool`,
    "The user's totals begin again at zero. Limits and the usage history are not affected.",
  ],
  [
    'conversations that a sidecar watches for [runaways](../explanation/runaways.md)',
    count(MAX_SUBJECTS),
    'The repetitions of an idle conversation are counted afresh.',
  ],
];

export const BOUND_SECTIONS: Sections = {
  tables: table(
    ['`table`', 'what', 'size', 'when it is full', 'way out'],
    BOUNDS.map(([name, ...cells]) => [code(name), ...cells]),
  ),
  sharers:
    'Each verified user has an overflow bucket of their own, and so does each agent if `per` includes `agent`. Beyond\n' +
    `${count(MAX_SHARERS)} such buckets in one limit, the rest share one.`,
  jobs: `A batch, a long-running operation or an upload in parts keeps its owner for ${JOB_RECORD_MS / DAY_MS} days. After that, no caller can use it.`,
  evicted: table(
    ['what', 'newest kept', 'effect'],
    EVICTED.map((row) => [...row]),
  ),
};
