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
import { Problem } from '../../lib/runtime/problem.ts';
import type { TaskStoreReply, TaskStoreRequestSchema } from '../../proto/gen/flyball/v1/task_store_pb.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Operation = NonNullable<MessageInitShape<typeof TaskStoreRequestSchema>['operation']>;

type Request = { readonly operation: Operation; settle(reply: TaskStoreReply | Problem): void };

/** The most requests in flight. Few enough to leave room in the stream for reports about shared limits. */
const MAX_SENT = 8;
const MAX_WAITING = 4_096;

/** Longer than a replica's timeout for etcd. */
const TIMEOUT_MS = 5_000;

const NO_REPLICA =
  'the control plane is away, and tasks are stored there; try again later. If /readyz shows it connected, upgrade older replicas';
const NO_ANSWER = 'the control plane does not answer in time about tasks; try again';

export class ControlTaskStore implements TaskStore {
  readonly #streams: () => readonly ReplicaStream[];
  /** Both maps are by request number, oldest first. */
  readonly #waiting = new Map<number, Request>();
  readonly #sent = new Map<number, Request & { readonly stream: ReplicaStream }>();
  #number = 0;
  /** Selects the stream to use. A failure moves it to the next one. */
  #choice = Math.floor(Math.random() * 1_000);

  /** `streams` returns the streams to the replicas that store tasks. */
  constructor(streams: () => readonly ReplicaStream[]) {
    this.#streams = streams;
  }

  async get({ caller, id }: TaskKey): Promise<StoredTask | undefined> {
    return toTasks(await this.#request({ case: 'get', value: { caller, id } }))[0];
  }

  async body({ caller, id }: TaskKey): Promise<Uint8Array | undefined> {
    const { body } = await this.#request({ case: 'body', value: { caller, id } });
    return body.length === 0 ? undefined : body;
  }

  async list(caller: string): Promise<readonly StoredTask[]> {
    return toTasks(await this.#request({ case: 'list', value: caller }));
  }

  async due({ worker: { place }, callbacks }: DueQuery): Promise<readonly StoredTask[]> {
    return toTasks(await this.#request({ case: 'due', value: { place, callbacks: callbacks.join('\n') } }));
  }

  async put(task: Task, revision: number, body: Uint8Array = new Uint8Array()): Promise<number | undefined> {
    if (body.length > MAX_SHARED_BODY_BYTES)
      throw new Problem('EXHAUSTED', 'the result is too large for the control plane');
    const reply = await this.#request({
      case: 'put',
      value: { json: JSON.stringify(task), revision: BigInt(revision), body },
    });
    return reply.revision === 0n ? undefined : Number(reply.revision);
  }

  async remove({ caller, id }: TaskKey, revision: number): Promise<boolean> {
    const reply = await this.#request({
      case: 'remove',
      value: { key: { caller, id }, revision: BigInt(revision) },
    });
    return reply.revision !== 0n;
  }

  /** Handles a replica's reply. */
  take(reply: TaskStoreReply): void {
    const { number, problem, exhausted } = reply;
    this.#sent
      .get(number)
      ?.settle(problem === '' ? reply : new Problem(exhausted ? 'EXHAUSTED' : 'UNAVAILABLE', problem));
    this.advance();
  }

  /** Fails the requests on streams that have ended, and sends waiting ones. Call it when the streams change. */
  advance(): void {
    const streams = this.#streams();
    for (const { stream, settle } of this.#sent.values())
      if (!streams.includes(stream)) settle(new Problem('UNAVAILABLE', NO_ANSWER));
    const stream = streams[this.#choice % streams.length];
    for (const [number, request] of this.#waiting) {
      if (stream === undefined) {
        request.settle(new Problem('UNAVAILABLE', NO_REPLICA));
        continue;
      }
      if (this.#sent.size >= MAX_SENT || stream.isFull) return;
      this.#waiting.delete(number);
      this.#sent.set(number, { ...request, stream });
      stream.send({ message: { case: 'taskRequest', value: { number, operation: request.operation } } });
    }
  }

  #request(operation: Operation): Promise<TaskStoreReply> {
    if (this.#waiting.size >= MAX_WAITING) throw new Problem('UNAVAILABLE', NO_ANSWER);
    this.#number = (this.#number + 1) >>> 0;
    const number = this.#number;
    return new Promise((resolve, reject) => {
      const settle: Request['settle'] = (reply) => {
        if (reply instanceof Problem) {
          this.#avoid(this.#sent.get(number)?.stream);
          reject(reply);
        } else resolve(reply);
        clearTimeout(timer);
        this.#waiting.delete(number);
        this.#sent.delete(number);
      };
      const timer = setTimeout(() => {
        settle(new Problem('UNAVAILABLE', NO_ANSWER));
        this.advance();
      }, TIMEOUT_MS).unref();
      this.#waiting.set(number, { operation, settle });
      this.advance();
    });
  }

  #avoid(stream: ReplicaStream | undefined): void {
    if (stream !== undefined) this.#choice = this.#streams().indexOf(stream) + 1;
  }
}

function toTasks({ tasks }: TaskStoreReply): StoredTask[] {
  return tasks.flatMap(({ json, revision }) => {
    const task = parseTask(json);
    return task === undefined ? [] : { task, revision: Number(revision) };
  });
}
