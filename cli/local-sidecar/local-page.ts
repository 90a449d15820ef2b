// The web UI of `serve` and `run --open`: its settings, its port, and opening the browser.

import { spawn } from 'node:child_process';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { boolean, port, type SettingParser } from '../../lib/runtime/setting-parsers.ts';
import type { Sidecar } from '../../sidecar/start/sidecar.ts';
import type { Terminal } from '../command/command.ts';
import { systemUser } from '../command/system-user.ts';

const USUAL_PORT = 15_584;

function portOrOff(): SettingParser<number | 'off'> {
  const hint = `${port().hint}, or off`;
  const parse = (text: string) => {
    const parsed = text === 'off' ? ({ kind: 'valid', value: 'off' } as const) : port().parse(text);
    return parsed.kind === 'valid' ? parsed : { ...parsed, problem: `is not a valid port; must be ${hint}` };
  };
  return { form: 'PORT|off', hint, secret: false, parse };
}

export const PAGE_PORT = {
  flag: '--page-port',
  env: 'FLYBALL_PAGE_PORT',
  parser: portOrOff(),
  doc: `Port of the web UI, on 127.0.0.1; 0 = any, off = disabled. Defaults to ${USUAL_PORT}, or any free port if that is in use. Cannot be combined with --control.`,
} as const;

export const OPEN = {
  flag: '--open',
  parser: boolean(),
  default: 'false',
  doc: 'Serve the web UI while COMMAND runs, and open it with the program in BROWSER or the default browser.',
} as const;

/**
 * Returns an error if the web UI is requested together with --control. `origin` is the flag or variable that requested
 * it.
 */
export function pageProblem(
  origin: string | undefined,
  given: ReadonlyMap<string, string>,
): string | undefined {
  return origin !== undefined && given.has('control')
    ? `${origin}: cannot be combined with --control, because the control plane serves the web UI`
    : undefined;
}

/** Serves the web UI and resolves to its URL, or to a Problem if the requested port is not available. */
export function servePage(
  { servePage }: Pick<Sidecar, 'servePage'>,
  wanted?: number,
): Promise<string | Problem> {
  const at = (port: number): Promise<number> => servePage({ port, person: systemUser() });
  return (wanted === undefined ? at(USUAL_PORT).catch(() => at(0)) : at(wanted)).then(
    (found) => `http://127.0.0.1:${found}/`,
    toProblem,
  );
}

/** Serves the web UI and starts a browser. A failure is only reported, and the command still runs. */
export async function openPage(sidecar: Sidecar, terminal: Terminal): Promise<void> {
  const url = await servePage(sidecar);
  if (url instanceof Problem) return terminal.err(`flyball: ${url.message}\n`);
  terminal.err(`flyball: the web UI is at ${url}\n`);
  openBrowser(url, terminal);
}

/** Starts the user's browser. A failure is only reported. */
export function openBrowser(url: string, { env, err }: Terminal): void {
  const usual = process.platform === 'darwin' ? 'open' : 'xdg-open';
  // BROWSER is a list, and its first entry is the preferred browser.
  const [program = usual, ...words] = env.BROWSER?.split(':')[0]?.match(/\S+/g) ?? [];
  const args = words.includes('%s') ? words.map((word) => (word === '%s' ? url : word)) : [...words, url];
  spawn(program, args, { env, stdio: 'ignore', detached: true })
    .once('error', () =>
      err(`flyball: failed to start ${program}: open the web UI manually, or set BROWSER\n`),
    )
    .unref();
}
