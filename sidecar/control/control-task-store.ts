// Stores a sidecar's tasks in the control plane. Any replica can serve the requests.

import type { MessageInitShape } from '@bufbuild/protobuf';
import { parseTask } from '../../core/tasks/parse-task.ts';
import type { Task, TaskKey } from '../../core/tasks/task.ts';
import {
  type DueQuery,
  MAX_SHARED_BODY_BYTES,
  type StoredTask,
  type TaskStore,
} from '../../core/tasks/task-store.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { TaskStoreReply, TaskStoreRequestSchema } from '../../proto/gen/flyball/v1/task_store_pb.ts';
import { ReplicaRequests } from './link/replica-requests.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Operation = NonNullable<MessageInitShape<typeof TaskStoreRequestSchema>['operation']>;

const NO_REPLICA = 'the control plane, which stores tasks, is unavailable; try again later';
const NO_REPLY = 'the control plane did not reply to a task request in time; try again';

export class ControlTaskStore implements TaskStore {
  readonly #requests: ReplicaRequests<Operation, TaskStoreReply>;

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly ReplicaStream[], clock: Clock) {
    this.#requests = new ReplicaRequests({
      clock,
      streams,
      send: (stream, number, operation) =>
        stream.send({ message: { case: 'taskRequest', value: { number, operation } } }),
      noReplica: NO_REPLICA,
      noReply: NO_REPLY,
    });
  }

  async get({ caller, id }: TaskKey): Promise<StoredTask | undefined> {
    return toTasks(await this.#requests.request({ case: 'get', value: { caller, id } }))[0];
  }

  async body({ caller, id }: TaskKey): Promise<Uint8Array | undefined> {
    const { body } = await this.#requests.request({ case: 'body', value: { caller, id } });
    return body.length === 0 ? undefined : body;
  }

  async list(caller: string): Promise<readonly StoredTask[]> {
    return toTasks(await this.#requests.request({ case: 'list', value: caller }));
  }

  async due({ worker: { place }, callbacks }: DueQuery): Promise<readonly StoredTask[]> {
    return toTasks(
      await this.#requests.request({ case: 'due', value: { place, callbacks: callbacks.join('\n') } }),
    );
  }

  async put(task: Task, revision: number, body: Uint8Array = new Uint8Array()): Promise<number | undefined> {
    if (body.length > MAX_SHARED_BODY_BYTES)
      throw new Problem('EXHAUSTED', 'the result is too large for the control plane');
    const reply = await this.#requests.request({
      case: 'put',
      value: { json: JSON.stringify(task), revision: BigInt(revision), body },
    });
    return reply.revision === 0n ? undefined : Number(reply.revision);
  }

  async remove({ caller, id }: TaskKey, revision: number): Promise<boolean> {
    const reply = await this.#requests.request({
      case: 'remove',
      value: { key: { caller, id }, revision: BigInt(revision) },
    });
    return reply.revision !== 0n;
  }

  /** Handles a replica's reply. */
  handleReply(reply: TaskStoreReply): void {
    const { number, problem, exhausted } = reply;
    this.#requests.receive(
      number,
      problem === '' ? reply : new Problem(exhausted ? 'EXHAUSTED' : 'UNAVAILABLE', problem),
    );
  }

  /** Fails requests on closed streams, and sends queued ones. Call it when the streams change. */
  advance(): void {
    this.#requests.advance();
  }
}

function toTasks({ tasks }: TaskStoreReply): StoredTask[] {
  return tasks.flatMap(({ json, revision }) => {
    const task = parseTask(json);
    return task === undefined ? [] : { task, revision: Number(revision) };
  });
}
