// An `Admin` client for users who lack permission to port-forward to an operator. Each call creates an AdminRequest
// with the user's kubectl, so the user's credentials are sent only to the API server.

import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { readPages } from '../../core/budgets/history-page.ts';
import {
  ACTIONS,
  type Admin,
  type AdminAction,
  type InputOf,
  type OutputOf,
  ROUTES,
} from '../../lib/admin/admin.ts';
import { printable } from '../../lib/admin/view-client.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import {
  ADMIN_REQUEST,
  ADMIN_REQUEST_TYPE,
  type AdminRequestSpec,
  type AdminRequestStatus,
} from '../../operator/kube/admin/admin-request.ts';
import type { Kubectl } from './kubectl.ts';

/** The response timeout. It is shorter than the time for which the operator retains a request. */
const WAIT_MS = 50_000;
const MAX_PAUSE_MS = 1_000;
const MAX_MESSAGE = 1_024;

const ASK_ADMINISTRATOR = 'ask a cluster administrator to';

/** Suggested fixes for kubectl errors. The first match wins. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [
    /failed calling webhook/,
    `no operator responded; try again with -n, or ${ASK_ADMINISTRATOR} run kubectl flyball doctor`,
  ],
  [/no matches for kind/, `${ASK_ADMINISTRATOR} install or upgrade the chart and its CRDs`],
  [/forbidden/i, `${ASK_ADMINISTRATOR} add your group to the chart's adminRequests.groups`],
];

/**
 * Creates a client, scoped to `namespace` if set.
 *
 * @throws Problem (as a rejection) from any method. The message includes the fix.
 */
export function requestClient(kubectl: Kubectl, namespace: string | undefined): Admin {
  const call = async <Action extends AdminAction>(
    action: Action,
    input: InputOf<Action>,
  ): Promise<OutputOf<Action>> => {
    const { toPath, isRaw, parseBody } = ROUTES[action];
    // Include the action in the name, because the API server's audit log often omits request bodies.
    const name = `${action.toLowerCase()}-${randomBytes(16).toString('hex')}`;
    await create(kubectl, name, { path: toPath(input), namespace });
    const status = await waitForStatus(kubectl, name);
    if ('code' in status)
      throw new Problem(
        status.code === 'INVALID' ? 'INVALID' : 'UNAVAILABLE',
        toPrintable(status.message, MAX_MESSAGE),
      );
    const json = gunzipSync(Buffer.from(status.reply, 'base64')).toString();
    return parseBody(JSON.parse(json, isRaw ? undefined : printable), input);
  };
  const methods = ACTIONS.map((action) => [action, (input: InputOf<typeof action>) => call(action, input)]);
  return {
    // The cast is safe: each action has a method whose types match its route.
    ...(Object.fromEntries(methods) as Admin),
    budgetHistory: () => readPages((page) => call('budgetHistory', page)),
  };
}

async function create(kubectl: Kubectl, name: string, spec: AdminRequestSpec): Promise<void> {
  const request = JSON.stringify({ ...ADMIN_REQUEST, metadata: { name }, spec });
  await kubectl.runWith(request, ['create', '--validate=false', '-f', '-']).catch((error: unknown) => {
    const { message } = toProblem(error);
    const [, denial] = /denied the request: (.*)/.exec(message) ?? [];
    const [, fix] = FIXES.find(([pattern]) => pattern.test(message)) ?? [];
    throw new Problem('UNAVAILABLE', denial ?? (fix === undefined ? message : `${fix} (${message})`), error);
  });
}

async function waitForStatus(kubectl: Kubectl, name: string): Promise<AdminRequestStatus> {
  const endMs = performance.now() + WAIT_MS;
  for (let pauseMs = 50; performance.now() < endMs; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
    await pause(pauseMs);
    const printed = await kubectl.run('get', ADMIN_REQUEST_TYPE, name, '-o', 'json');
    // The cast is safe: only operators write this field.
    const { status } = JSON.parse(printed) as { readonly status?: AdminRequestStatus };
    if (status !== undefined) return status;
  }
  throw new Problem(
    'TIMEOUT',
    `no operator responded within ${WAIT_MS / 1_000} s. The request may still have been applied: check before you repeat it`,
  );
}
