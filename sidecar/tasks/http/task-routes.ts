// The routes under /v1/tasks.

import { isOpen, type Task, type TaskKey } from '../../../core/tasks/task.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { sendResponse, toJsonResponse } from '../../protocol/response/send-response.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { TaskProblem } from '../task-problem.ts';
import { parsePrefer } from './prefer.ts';
import { TASKS_PATH, type TaskView, toPollHeaders, toView, type ViewContext } from './task-responses.ts';

type Route = (context: ViewContext, messages: Messages, key: TaskKey) => Promise<void>;

const ROUTES: ReadonlyMap<string, Route> = new Map([
  [`GET ${TASKS_PATH}`, list],
  [`GET ${TASKS_PATH}/ID`, poll],
  [`GET ${TASKS_PATH}/ID/result`, sendResult],
  [`GET ${TASKS_PATH}/ID:subscribe`, subscribe],
  [`POST ${TASKS_PATH}/ID:subscribe`, subscribe],
  [`POST ${TASKS_PATH}/ID:cancel`, cancel],
]);

const ID_IN_PATH = /(?<=^\/v1\/tasks\/)[^/:]+/;

const MAX_INLINE_BYTES = 64 * 1_024;
const HEARTBEAT_MS = 15_000;

/**
 * Handles a task request.
 * @throws Problem (as a rejection) whose message can be shown to the caller.
 */
export async function handleTaskRoute(
  context: ViewContext,
  messages: Messages,
  path: string,
  caller: string,
): Promise<void> {
  const route = ROUTES.get(`${messages.request.method} ${path.replace(ID_IN_PATH, 'ID')}`);
  if (route === undefined)
    throw new Problem('INVALID', `unknown task route: must be one of ${[...ROUTES.keys()].join(', ')}`);
  await route(context, messages, { caller, id: ID_IN_PATH.exec(path)?.[0] ?? '' });
}

async function list(context: ViewContext, { response }: Messages, { caller }: TaskKey): Promise<void> {
  const tasks = await context.tasks.list(caller);
  sendResponse(response, toJsonResponse(200, { tasks: tasks.map((task) => toView(context, task)) }));
}

async function poll(context: ViewContext, messages: Messages, key: TaskKey): Promise<void> {
  const { request, response } = messages;
  const task = await read(context, messages, key);
  const tag = `"${task.state}-${task.createdMs}"`;
  const headers = [['etag', `W/${tag}`] as const, ...toPollHeaders(toView(context, task))];
  if (fieldValue(request.fields, 'if-none-match')?.includes(tag)) {
    response.begin(304, headers.flat());
    response.end(NO_BYTES);
  } else sendResponse(response, toJsonResponse(200, { task: await withResult(context, task) }, headers));
}

async function sendResult(context: ViewContext, messages: Messages, key: TaskKey): Promise<void> {
  const task = await read(context, messages, key);
  if (task.result === undefined) throw context.tasks.toNoResult(task);
  const body = await context.tasks.records.body(task);
  if (body === undefined) throw new TaskProblem('result-lost');
  const { fields } = task.result;
  const described = ['content-type', 'content-encoding'].flatMap((name) => {
    const value = fieldValue(fields, name);
    return value === undefined ? [] : [name, value];
  });
  messages.response.begin(200, [
    ...described,
    'cache-control',
    'no-store',
    'content-length',
    String(body.length),
  ]);
  messages.response.end(body);
}

async function subscribe(
  context: ViewContext,
  { response, connection }: Messages,
  key: TaskKey,
): Promise<void> {
  const { tasks } = context;
  const toEvent = (task: TaskView): Buffer => Buffer.from(`data: ${JSON.stringify({ task })}\n\n`);
  let sent = { state: '', atMs: 0 };
  const last = await tasks.watch(key, connection, Number.POSITIVE_INFINITY, (task) => {
    if (!response.hasBegun)
      response.begin(200, ['content-type', 'text/event-stream', 'cache-control', 'no-store']);
    const atMs = tasks.clock.nowMs();
    const isNew = task.state !== sent.state;
    if (!isOpen(task) || response.isBehind || (!isNew && atMs - sent.atMs < HEARTBEAT_MS)) return;
    response.write(isNew ? toEvent(toView(context, task)) : Buffer.from(':\n\n'));
    sent = { state: task.state, atMs };
  });
  response.end(toEvent(await withResult(context, last)));
}

async function cancel(context: ViewContext, { response }: Messages, key: TaskKey): Promise<void> {
  sendResponse(
    response,
    toJsonResponse(200, { task: await withResult(context, await context.tasks.cancel(key)) }),
  );
}

/** Reads a task. If it is still running, waits for up to the time given in the Prefer header. */
function read({ tasks }: ViewContext, { request, connection }: Messages, key: TaskKey): Promise<Task> {
  const { waitMs = 0 } = parsePrefer(fieldValue(request.fields, 'prefer'));
  return waitMs === 0 ? tasks.get(key) : tasks.watch(key, connection, waitMs);
}

async function withResult(context: ViewContext, task: Task): Promise<TaskView> {
  const isInline = (task.result?.bytes ?? 0) <= MAX_INLINE_BYTES;
  return toView(context, task, isInline ? await context.tasks.records.body(task) : undefined);
}
