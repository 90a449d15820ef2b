// The page of `serve` and of `run --open`: its settings, its port, and the browser.

import { spawn } from 'node:child_process';
import { Problem, toProblem } from '../../runtime/problem.ts';
import { boolean, port, type SettingParser } from '../../runtime/setting-parsers.ts';
import type { Sidecar } from '../../sidecar/sidecar.ts';
import type { Terminal } from '../command/command.ts';
import { systemUser } from '../stop/stop-actions.ts';

const USUAL_PORT = 15_584;

function portOrOff(): SettingParser<number | 'off'> {
  const hint = `${port().hint}, or off`;
  const parse = (text: string) => {
    const parsed = text === 'off' ? ({ kind: 'valid', value: 'off' } as const) : port().parse(text);
    return parsed.kind === 'valid' ? parsed : { ...parsed, problem: `is not a port; write ${hint}` };
  };
  return { form: 'PORT|off', hint, secret: false, parse };
}

export const PAGE_PORT = {
  flag: '--page-port',
  env: 'FLYBALL_PAGE_PORT',
  parser: portOrOff(),
  doc: `Port of the page, on 127.0.0.1; 0 = any, off = no page. By default ${USUAL_PORT}, or any if that is taken. Not with --control.`,
} as const;

export const OPEN = {
  flag: '--open',
  parser: boolean(),
  default: 'false',
  doc: 'Serve the page while COMMAND runs, and open it with the program in BROWSER, or else with that of the system.',
} as const;

/** What is wrong with a page beside --control; undefined where nothing is. `origin`: the flag or variable that asks for one. */
export function pageProblem(
  origin: string | undefined,
  given: ReadonlyMap<string, string>,
): string | undefined {
  return origin !== undefined && given.has('control')
    ? `${origin}: with --control the page is that of the control plane; give one of the two`
    : undefined;
}

/** Resolves to its address; to a Problem where the port that was asked for cannot be had. */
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

/** Serves it and starts a browser. The command runs whether or not that works. */
export async function openPage(sidecar: Sidecar, { env, err }: Terminal): Promise<void> {
  const url = await servePage(sidecar);
  if (url instanceof Problem) return err(`flyball: ${url.message}\n`);
  err(`flyball: the page is at ${url}\n`);
  const usual = process.platform === 'darwin' ? 'open' : 'xdg-open';
  // BROWSER is a list, of which the first is the one that is wanted.
  const [program = usual, ...words] = env.BROWSER?.split(':')[0]?.match(/\S+/g) ?? [];
  const args = words.includes('%s') ? words.map((word) => (word === '%s' ? url : word)) : [...words, url];
  spawn(program, args, { env, stdio: 'ignore', detached: true })
    .once('error', () =>
      err(`flyball: ${program} cannot be started: open the page yourself, or set BROWSER\n`),
    )
    .unref();
}
