// Sets a command up for capture, and tells the user what is captured and what is not.

import type { Captured } from '../../sidecar/capture/captured.ts';
import { type CaptureEnvironment, withCapture } from './capture-environment.ts';

/** `note` and `warnings` are whole lines, or ''. */
export type CommandCapture = CaptureEnvironment & { readonly note: string; readonly warnings: string };

/** The user's environment, and whether its Node is older than 18.18. */
export type OwnSetup = { readonly env: NodeJS.ProcessEnv; readonly isNodeOld: boolean };

const NOTES = {
  hooks: 'calls of Node and Python to model hosts and named upstreams are captured (--capture off ends that)',
  all: 'calls to model hosts and named upstreams are captured, and other HTTPS is tunnelled',
} as const;

/** Claude Code is a native program. For each of its clouds: the variable that chooses it, and that of its base URL. */
const CLOUDS_OF_CLAUDE_CODE = [
  ['Bedrock', 'CLAUDE_CODE_USE_BEDROCK', 'ANTHROPIC_BEDROCK_BASE_URL'],
  ['Foundry', 'CLAUDE_CODE_USE_FOUNDRY', 'ANTHROPIC_FOUNDRY_BASE_URL'],
] as const;

/** `env` is the governed environment. Never throws: a command can run without capture. */
export function captureCommand(
  env: NodeJS.ProcessEnv,
  own: OwnSetup,
  opened: Captured | undefined,
): CommandCapture {
  const none = { env, remove: () => undefined, note: '', warnings: '' };
  if (opened === undefined) return none;
  // No tunnel goes through a SOCKS proxy, so under `all` every other host would be out of reach.
  const captured = /^socks/i.test(proxyOf(own.env)) ? ({ ...opened, mode: 'hooks' } as const) : opened;
  try {
    const gaps = captured.mode === 'all' ? findExemptHost(own.env, captured) : findUnhooked(own.env, env);
    return {
      ...withCapture(env, captured, own.isNodeOld),
      note: `flyball: ${NOTES[captured.mode]}\n`,
      warnings: gaps.map((gap) => `flyball: warning: ${gap}\n`).join(''),
    };
  } catch (error) {
    const { message, code = message } = error as NodeJS.ErrnoException; // Errors of node:fs carry a code.
    const problem = `calls that ignore the base URLs are not governed, because no temporary folder can be written (${code}): set TMPDIR`;
    return { ...none, warnings: `flyball: warning: ${problem}\n` };
  }
}

function proxyOf(env: NodeJS.ProcessEnv): string {
  return env.https_proxy || env.HTTPS_PROXY || env.all_proxy || env.ALL_PROXY || '';
}

/** The user's settings by which model calls go past the hooks. */
function findUnhooked(own: NodeJS.ProcessEnv, governed: NodeJS.ProcessEnv): readonly string[] {
  const clouds = CLOUDS_OF_CLAUDE_CODE.filter(([, choice, url]) => own[choice] && governed[url] === own[url]);
  return [
    ...(/^(?!http:)\w+:\/\//i.test(proxyOf(own))
      ? ['calls through your proxy are not captured, because its URL does not begin with http://']
      : []),
    ...clouds.map(([name]) => `calls of Claude Code to ${name} are not governed: give --capture all`),
  ];
}

/** The entry of NO_PROXY by which model calls go past the tunnels. */
function findExemptHost(env: NodeJS.ProcessEnv, { names }: Captured): readonly string[] {
  const entries = (env.no_proxy ?? env.NO_PROXY ?? '').toLowerCase().split(/[,\s]+/);
  const exempt = entries.find((entry) => {
    const domain = entry.replace(/^\*?\./, '');
    return names.some((name) => name === domain || name.endsWith(`.${domain}`));
  });
  return exempt
    ? [`NO_PROXY has ${exempt}, so native programs call that model host past Flyball: remove it`]
    : [];
}
