// A sidecar that kills itself before or after one kind of durable write, as kill -9 would. It sends its URL to its parent.

import type { TaskWrite } from '../../../core/tasks/task.ts';
import { Secret } from '../../../lib/runtime/secret.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import { TaskRecords } from '../../../sidecar/tasks/store/task-records.ts';
import { type GovernedOptions, startGoverned } from '../governed.ts';

/** Passed as JSON in the first argument. */
export type CrashPlan = Pick<GovernedOptions, 'policies' | 'workload'> & {
  readonly when: 'before' | 'after';
  readonly write: TaskWrite;
  readonly settings: Partial<SidecarSettings>;
  readonly tool: string;
  readonly receiver: string;
};

const plan = JSON.parse(process.argv[2] ?? '') as CrashPlan;

const { write } = TaskRecords.prototype;
TaskRecords.prototype.write = async function (kind, ...rest) {
  if (kind === plan.write && plan.when === 'before') process.kill(process.pid, 'SIGKILL');
  const written = await write.call(this, kind, ...rest);
  if (kind === plan.write && written !== undefined) process.kill(process.pid, 'SIGKILL');
  return written;
};

const { url } = await startGoverned({
  ...plan,
  settings: {
    ...plan.settings,
    upstreams: new Map([['tools', new URL(plan.tool)]]),
    taskWebhooks: [new URL(plan.receiver)],
    taskWebhookKeys: new Secret([Buffer.alloc(32)]),
  },
});
process.once('disconnect', () => process.exit());
process.send?.(url);
