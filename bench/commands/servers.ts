// The commands that need a running server.

import { questions } from '../interfaces/loads.ts';
import { Driver } from '../interfaces/measure.ts';
import { startSidecar } from '../interfaces/model-subjects.ts';
import { QUESTIONS } from '../interfaces/questions.ts';
import { startRig } from '../interfaces/rig.ts';
import { FLYBALL } from '../peers/flyball.ts';
import { familyBytes, SUBJECT_CORE, startPinned } from '../pinned-process.ts';
import { type TimedCommand, timeCommand } from '../timed-command.ts';
import { USER_POLICY } from './inputs.ts';

/** The users of the sidecar that `top` shows, at a scale of 1. */
const ACTIVE_USERS = 1_000;

const CALLERS = 20;

/** Runs `top` on a sidecar that has served one call of each user. The CPU time includes that of the sidecar's reply. */
export async function timeTop(env: NodeJS.ProcessEnv, scale: number): Promise<TimedCommand> {
  await using rig = await startRig();
  const sidecar = await startSidecar(rig, { policy: USER_POLICY });
  await using driver = new Driver(sidecar);
  let users = 0;
  const load = questions(QUESTIONS.messages, () => `user-${users++}`);
  await using callers = driver.open({ ...load, callers: CALLERS, calls: (ACTIVE_USERS * scale) / CALLERS });
  await callers.play();
  await driver.checkCounted();
  const beforeMicros = sidecar.cpuMicros();
  const top = await timeCommand([FLYBALL, 'top', '--once', '--url', sidecar.url], env);
  return { ...top, cpuMs: top.cpuMs + (sidecar.cpuMicros() - beforeMicros) / 1_000 };
}

/** Starts `flyball page`, and loads the overview and then the table of users. The output is that table. */
export async function timeWebUi(env: NodeJS.ProcessEnv): Promise<TimedCommand> {
  const command = [FLYBALL, 'page', '--state', `${env.HOME}/state`];
  const page = await startPinned(SUBJECT_CORE, command, { ...env, BROWSER: 'true' });
  const get = async (route: string): Promise<string> => {
    const response = await fetch(`${page.firstLine}v1/page/${route}`);
    if (!response.ok) throw new Error(`${route}: ${response.status} ${await response.text()}`);
    return response.text();
  };
  try {
    await get('overview');
    const output = await get('rows?by=user');
    return { output, cpuMs: page.cpuMicros() / 1_000, peakBytes: familyBytes(page.pid, 'VmHWM') };
  } finally {
    await page.stop();
  }
}
