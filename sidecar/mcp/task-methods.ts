// Tasks as MCP shows them, and its methods `tasks/...`.

import { isOpen, type Task, type TaskKey } from '../../core/task/task.ts';
import { pollIntervalMs, toAcceptedText, toStatusMessage } from '../../core/task/task-text.ts';
import { Problem } from '../../runtime/problem.ts';
import type { Messages } from '../http1/request-handler.ts';
import { TaskProblem } from '../tasks/task-problem.ts';
import type { Tasks } from '../tasks/tasks.ts';
import type { TaskDialect } from './capabilities.ts';
import { type JsonMap, mapAt, parseExact } from './exact-json.ts';

export type MethodContext = {
  readonly tasks: Tasks;
  readonly dialect: TaskDialect;
  readonly connection: Messages['connection'];
};

/** A JSON-RPC response without its envelope. */
export type JsonRpcReply = { readonly result: JsonMap } | { readonly error: JsonMap };

const INVALID_PARAMS = -32_602;
const INTERNAL_ERROR = -32_603;

const COMPLETE = { resultType: 'complete' };

/**
 * The result of a `tools/call` that became this task. Its status is always `working`, even for a repeat; `tasks/get`
 * returns the real one.
 */
export function toCreated(context: MethodContext, task: Task): JsonRpcReply {
  const view = toView(context, task, undefined);
  if (context.dialect === 'extension') return { result: { resultType: 'task', ...view } };
  const text = toAcceptedText(task, context.tasks.clock.wallMs());
  return { result: { task: view, _meta: { 'io.modelcontextprotocol/model-immediate-response': text } } };
}

/** Rejects with a Problem for the caller. */
export async function callMethod(
  context: MethodContext,
  method: string,
  key: TaskKey,
): Promise<JsonRpcReply> {
  const { tasks, dialect, connection } = context;
  switch (`${dialect} ${method}`) {
    case 'core tasks/get':
    case 'extension tasks/get':
      return describe(context, await tasks.get(key));
    case 'core tasks/result': {
      const reply = await replyOf(tasks, await tasks.watch(key, connection, Number.POSITIVE_INFINITY));
      if ('error' in reply) return reply;
      const _meta = {
        ...mapAt(reply.result._meta),
        'io.modelcontextprotocol/related-task': { taskId: key.id },
      };
      return { result: { ...reply.result, _meta } };
    }
    case 'core tasks/cancel':
      if (!isOpen(await tasks.get(key)))
        throw new Problem('INVALID', 'the task has ended, so it cannot be cancelled');
      return describe(context, await tasks.cancel(key));
    case 'extension tasks/cancel':
      await tasks.cancel(key);
      return { result: COMPLETE };
    case 'extension tasks/update':
      // Flyball never requests input, and unrequested input is to be ignored.
      await tasks.get(key);
      return { result: COMPLETE };
    default:
      throw new Problem('INVALID', 'tasks have no such method in this revision of MCP; use tasks/get');
  }
}

export function toErrorReply({ code, message }: Problem): JsonRpcReply {
  return { error: { code: code === 'INVALID' ? INVALID_PARAMS : INTERNAL_ERROR, message } };
}

async function describe(context: MethodContext, task: Task): Promise<JsonRpcReply> {
  const reply = isOpen(task) ? undefined : await replyOf(context.tasks, task);
  const view = toView(context, task, reply);
  if (context.dialect === 'core') return { result: view };
  return { result: { ...COMPLETE, ...view, ...(task.state !== 'cancelled' && reply) } };
}

/** The JSON-RPC reply to the call of an ended task. */
async function replyOf({ records }: Tasks, task: Task): Promise<JsonRpcReply> {
  const { reason, executed, result: head } = task;
  const toError = (message: string): JsonRpcReply => ({
    error: { code: INTERNAL_ERROR, message, data: { reason, executed, status: head?.status } },
  });
  const body = await records.body(task);
  if (head !== undefined && body === undefined) return toError(new TaskProblem('result-lost').message);
  const message = body && parseExact(body);
  const [result, error] = [mapAt(message, 'result'), mapAt(message, 'error')];
  if (result !== undefined) return { result };
  return typeof error?.code === 'number'
    ? { error }
    : toError(toStatusMessage(task, records.storage.isDurable));
}

function toView({ tasks, dialect }: MethodContext, task: Task, reply: JsonRpcReply | undefined): JsonMap {
  const nowMs = tasks.clock.wallMs();
  // MCP counts from the creation.
  const ttl = Math.max(0, (isOpen(task) ? nowMs : task.updatedMs) - task.createdMs) + task.ttlMs;
  const pollInterval = pollIntervalMs(task, nowMs);
  return {
    taskId: task.id,
    status: statusOf(task, reply),
    statusMessage: tasks.statusMessageOf(task),
    createdAt: new Date(task.createdMs).toISOString(),
    lastUpdatedAt: new Date(task.updatedMs).toISOString(),
    ...(dialect === 'core' ? { ttl, pollInterval } : { ttlMs: ttl, pollIntervalMs: pollInterval }),
  };
}

/**
 * A result with `isError` is `completed` in both dialects, because the official SDK fetches no result of a `failed`
 * task.
 */
function statusOf({ state }: Task, reply: JsonRpcReply | undefined): string {
  if (reply === undefined) return 'working';
  if (state === 'cancelled') return state;
  return 'result' in reply ? 'completed' : 'failed';
}
