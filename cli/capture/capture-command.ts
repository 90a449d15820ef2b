// Sets a command up for capture, and tells the user what is captured and what is not.

import { toProblem } from '../../runtime/problem.ts';
import type { Captured } from '../../sidecar/sidecar-parts.ts';
import { type CaptureEnvironment, withCapture } from './capture-environment.ts';

/** `note` and `warnings` are whole lines, or ''. */
export type CommandCapture = CaptureEnvironment & { readonly note: string; readonly warnings: string };

const NOTES = {
  hooks: 'calls of Node and Python to model hosts and named upstreams are captured, with their TLS opened',
  all: 'calls to model hosts and named upstreams are captured, with their TLS opened, and other HTTPS is tunnelled',
} as const;

/** `env` is the governed environment, and `own` the user's. Never throws: a command can run without capture. */
export function captureCommand(
  env: NodeJS.ProcessEnv,
  own: NodeJS.ProcessEnv,
  captured: Captured | undefined,
): CommandCapture {
  const none = { env, remove: () => undefined, note: '', warnings: '' };
  if (captured === undefined) return none;
  try {
    return {
      ...withCapture(env, captured),
      note: `flyball: ${NOTES[captured.mode]}\n`,
      warnings: findGaps(own, captured)
        .map((gap) => `flyball: warning: ${gap}\n`)
        .join(''),
    };
  } catch (error) {
    const { code = toProblem(error).message } = error as NodeJS.ErrnoException; // Errors of node:fs carry it.
    const problem = `calls that ignore the base URLs are not governed, because no temporary folder can be written (${code}): set TMPDIR`;
    return { ...none, warnings: `flyball: warning: ${problem}\n` };
  }
}

/** The user's settings by which model calls go past the capture. */
function findGaps(env: NodeJS.ProcessEnv, { mode, names }: Captured): readonly string[] {
  const proxy = env.https_proxy || env.HTTPS_PROXY || env.all_proxy || env.ALL_PROXY || '';
  const isOpaque = mode === 'hooks' && /^(?!http:)\w+:\/\//i.test(proxy);
  const entries = (env.no_proxy ?? env.NO_PROXY ?? '').toLowerCase().split(/[,\s]+/);
  const exempt = entries.find((entry) => {
    const domain = entry.replace(/^\*?\./, '');
    return mode === 'all' && names.some((name) => name === domain || name.endsWith(`.${domain}`));
  });
  return [
    ...(isOpaque
      ? ['calls through your proxy are not captured, because its URL does not begin with http://']
      : []),
    ...(exempt
      ? [`NO_PROXY has ${exempt}, so native programs call that model host past Flyball: remove it`]
      : []),
  ];
}
