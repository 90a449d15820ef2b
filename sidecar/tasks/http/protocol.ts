// The task protocol for plain HTTP tools. A call requests a task with `Prefer: respond-async` or `wait=N`.

import { hash } from 'node:crypto';
import { toRecordedName } from '../../../core/call/tool-name.ts';
import type { Task } from '../../../core/tasks/task.ts';
import { toAcceptedText } from '../../../core/tasks/task-text.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { cleanId } from '../../identity/identity.ts';
import { toolNamesOf } from '../../protocol/http/tool-names.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';
import { toJsonResponse } from '../../protocol/response/send-response.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import { pathPrefixOf } from '../../transport/http1/head.ts';
import type { WholeResponse } from '../../transport/http1/request-handler.ts';
import {
  MAX_REQUEST_BYTES,
  type TaskProtocol,
  toCallHead,
  toIdempotency,
  toNotAccepted,
} from '../task-protocol.ts';
import type { TaskOutcome, TaskRequest } from '../task-request.ts';
import { parsePrefer } from './prefer.ts';
import { toPollHeaders, toProblemResponse, toView, type ViewContext } from './task-responses.ts';

const TOO_LARGE = `the request body of a task must be at most ${MAX_REQUEST_BYTES} bytes; send a smaller body, or omit the Prefer header`;

export const httpTasks: TaskProtocol = ({ tasks, governor, messages: { request }, target }) => {
  const { isAsync, waitMs, others } = parsePrefer(fieldValue(request.fields, 'prefer'));
  if ((!isAsync && waitMs === undefined) || target.isAbsolute) return undefined;
  const names = toolNamesOf(target.path) ?? [];
  const terms = governor.active.policies.toolPolicies.longRunningOf(names);
  if (terms === undefined) return undefined;
  const key = fieldValue(request.fields, 'idempotency-key')?.replace(/^"(.*)"$/, '$1');
  const toRequest = (body: Buffer | undefined): TaskRequest => {
    if (body === undefined) throw new Problem('TOO_LARGE', TOO_LARGE);
    return {
      // For the tool name, use the path segment that a policy refers to. The other segments may be arguments.
      tool: cleanId(
        names
          .filter((name) => governor.active.policies.toolPolicies.longRunningOf([name]) !== undefined)
          .map(toRecordedName)[0],
      ),
      ttlMs: terms.resultTtlMs,
      waitMs: waitMs ?? terms.afterMs,
      head: toCallHead(request, others),
      body,
      idempotency: toIdempotency(
        key,
        target,
        () => `${request.method} ${target.pathAndQuery} ${hash('sha256', body)}`,
      ),
      toAccepted: (task) => toAccepted({ tasks, agent: target.agent, prefix: pathPrefixOf(request) }, task),
      toOutcome,
    };
  };
  return (body) => ({ kind: 'submit', toRequest: () => toRequest(body), toProblemResponse });
};

/**
 * Derives a task's outcome from the response. A 401 means that the request "has not been applied" (RFC 9110, 15.5.2).
 */
function toOutcome(response: WholeResponse): TaskOutcome {
  const state = response.status < 400 ? 'succeeded' : 'tool_failed';
  return toNotAccepted(response, [401]) ?? { state, executed: true, response };
}

function toAccepted(context: ViewContext, task: Task): HttpResponse {
  const view = toView(context, task);
  return toJsonResponse(202, { task: view, forModel: toAcceptedText(task, context.tasks.clock.wallMs()) }, [
    ['location', view.links.self],
    ['preference-applied', 'respond-async'],
    ['flyball-task', task.id],
    ...toPollHeaders(view),
  ]);
}
