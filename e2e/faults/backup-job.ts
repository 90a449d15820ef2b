// The chart's CronJob for backups.

import type { Installation } from '../installation.ts';

/** Runs the CronJob once as the Job `name`, and resolves to its log when it has this condition. */
export async function runBackupJob(
  flyball: Installation,
  name: string,
  condition: 'Complete' | 'Failed',
): Promise<string> {
  const inFlyball = (...words: readonly string[]) => flyball.kubectl(...words, '-n', 'flyball');
  await inFlyball('create', 'job', name, '--from=cronjob/flyball-backup');
  await inFlyball('wait', 'job', name, `--for=condition=${condition}`, '--timeout=4m');
  return inFlyball('logs', '-l', `job-name=${name}`);
}
