// Sets up the tasks of one sidecar: their store, webhooks and periodic sweep.

import { randomUUID } from 'node:crypto';
import type { WorkerId } from '../../core/tasks/task.ts';
import { SWEEP_MS, type TaskStore } from '../../core/tasks/task-store.ts';
import { CLOSE_GRACE_MS, type Lifecycle } from '../../lib/runtime/lifecycle.ts';
import type { Egress } from '../../lib/runtime/outbound/egress.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type { State } from '../state/open-state.ts';
import { localWorkerPlace, SqliteTaskStore } from './store/sqlite-task-store.ts';
import { TaskRecords, type TaskStorage } from './store/task-records.ts';
import { Tasks, type TasksContext } from './tasks.ts';
import { Webhooks } from './webhooks.ts';

export type OpenedTasks = {
  readonly tasks: Tasks;
  /** The webhook URLs that callers may use. */
  readonly callbacks: readonly string[];
};

/** Maximum length of a webhook URL, which is stored with each task. */
const MAX_URL_LENGTH = 512;

/**
 * Sets up tasks. `shared` is the control plane's storage, if there is one.
 * @throws Problem (INVALID) if the webhook settings are invalid.
 */
export function openTasks(
  { namespace, taskWebhooks = [], taskWebhookKeys: keys }: SidecarSettings,
  shared: TaskStorage | undefined,
  context: TasksContext & { readonly lifecycle: Lifecycle; readonly egress: Egress; readonly state: State },
): OpenedTasks {
  const { clock, lifecycle, metrics, state } = context;
  const callbacks = taskWebhooks.map(({ href }) => href);
  if (callbacks.length > 0 && keys === undefined)
    throw new Problem('INVALID', '--task-webhook requires a signing key: set FLYBALL_TASK_WEBHOOK_KEYS');
  if (callbacks.some(({ length }) => length > MAX_URL_LENGTH))
    throw new Problem('INVALID', `--task-webhook URLs must be at most ${MAX_URL_LENGTH} characters`);
  const store = new SqliteTaskStore(state.folder, clock);
  lifecycle.onStop('task store', () => store.close(), 0);
  const records = new TaskRecords(shared ?? toOwnStorage(store, state.folder !== undefined), context);
  const tasks = new Tasks(records, context);
  metrics.openTasks.observe((set) => set({}, tasks.open));
  const webhooks = keys && new Webhooks(tasks, { ...context, callbacks, keys, namespace });
  const sweep = (): void =>
    void Promise.all([store.sweep(), webhooks?.sweep()]).catch((error: unknown) => records.warn(error));
  const sweeper = clock.every(SWEEP_MS, sweep);
  sweep();
  const close = async (): Promise<void> => {
    sweeper.cancel();
    await tasks.stop();
    await webhooks?.close();
  };
  lifecycle.onStop('tasks', close, CLOSE_GRACE_MS);
  return { tasks, callbacks };
}

/** The worker id is generated lazily, so that a sidecar can start without loading node:crypto. */
function toOwnStorage(store: TaskStore, isDurable: boolean): TaskStorage {
  let worker: WorkerId | undefined;
  return {
    store,
    isDurable,
    get worker() {
      worker ??= { place: localWorkerPlace(), instance: randomUUID() };
      return worker;
    },
  };
}
