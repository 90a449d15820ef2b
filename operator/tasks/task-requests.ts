// Serves a sidecar's requests to the task store. The namespace always comes from the stream, never from the request.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { parseTask } from '../../core/tasks/parse-task.ts';
import { CALLER_ID, TASK_ID, type TaskKey } from '../../core/tasks/task.ts';
import type { StoredTask, TaskStore } from '../../core/tasks/task-store.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { readInteger } from '../../lib/wire/field.ts';
import {
  type PutTask,
  type TaskStoreReply,
  TaskStoreReplySchema,
  type TaskStoreRequest,
} from '../../proto/gen/flyball/v1/task_store_pb.ts';
import type { SharedTasks } from './shared-tasks.ts';

type TaskReplyFields = MessageInitShape<typeof TaskStoreReplySchema>;

const MAX_CALLBACKS = 100;

/** Handles one task store request from a sidecar. Never rejects. */
export async function handleTaskRequest(
  tasks: SharedTasks,
  { namespace, instance }: { readonly namespace: string; readonly instance: string },
  { number, operation }: TaskStoreRequest,
): Promise<TaskStoreReply> {
  const reply = await perform(tasks.forNamespace(namespace), instance, operation).catch((error: unknown) => {
    const { code, message } = toProblem(error);
    return { problem: message, exhausted: code === 'EXHAUSTED' };
  });
  return create(TaskStoreReplySchema, { ...reply, number });
}

async function perform(
  store: TaskStore,
  instance: string,
  operation: TaskStoreRequest['operation'],
): Promise<TaskReplyFields> {
  switch (operation.case) {
    case 'get': {
      const stored = await store.get(readKey(operation.value));
      return toReply(stored === undefined ? [] : [stored]);
    }
    case 'body':
      return { body: (await store.body(readKey(operation.value))) ?? new Uint8Array() };
    case 'list':
      return toReply(await store.list(readCaller(operation.value)));
    case 'due': {
      const { place, callbacks } = operation.value;
      return toReply(
        await store.due({ worker: { place, instance }, callbacks: callbacks.split('\n', MAX_CALLBACKS) }),
      );
    }
    case 'put':
      return put(store, operation.value);
    case 'remove': {
      const { key, revision } = operation.value;
      return (await store.remove(readKey(key), readInteger('revision', revision, 1))) ? { revision } : {};
    }
    case undefined:
      throw new Problem(
        'UNSUPPORTED',
        'the control plane does not recognize this request; upgrade the control plane',
      );
  }
}

async function put(store: TaskStore, { json, revision, body }: PutTask): Promise<TaskReplyFields> {
  // Parse the task as it will be stored, so that sweeps can read it. Serializing can make it longer, as with 1e20.
  const task = parseTask(JSON.stringify(parseTask(json) ?? null));
  if (task === undefined) throw new Problem('INVALID', 'put.json is not a valid task');
  const written = await store.put(
    task,
    readInteger('revision', revision),
    body.length === 0 ? undefined : body,
  );
  return { revision: BigInt(written ?? 0) };
}

function toReply(tasks: readonly StoredTask[]): TaskReplyFields {
  return {
    tasks: tasks.map(({ task, revision }) => ({ json: JSON.stringify(task), revision: BigInt(revision) })),
  };
}

function readKey(key: TaskKey | undefined): TaskKey {
  if (key === undefined || !TASK_ID.test(key.id)) throw new Problem('INVALID', 'id is not a valid task id');
  return { caller: readCaller(key.caller), id: key.id };
}

function readCaller(caller: string): string {
  if (!CALLER_ID.test(caller)) throw new Problem('INVALID', 'caller must be 32 hexadecimal digits');
  return caller;
}
