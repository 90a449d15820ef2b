// Sends requests that need a confirmation code to running sidecars. The code is read from standard input, because an
// argument would be visible in `ps` and in the shell history.

import { toCodeHeader } from '../../lib/admin/code-header.ts';
import { CODE_HEADER, NO_CODE } from '../../lib/admin/confirmation.ts';
import { postAction, type ViewResponse } from '../../lib/admin/view-client.ts';
import type { Terminal } from '../command/command.ts';
import type { LocalSidecar } from '../machine/registry.ts';

/**
 * `answers` contains the responses of the sidecars that accepted the request. `problems` contains an error message,
 * including a fix, for each cause of failure. An editor may run dozens of MCP servers that share one.
 */
export type ConfirmedResults = { readonly answers: readonly unknown[]; readonly problems: readonly string[] };

const NO_TERMINAL =
  'has no confirmation code, because it was started without a terminal. Shut it down first. To run it without a terminal, use --confirmation sha256:HASH or --confirmation none: see docs/guides/stops-and-runaways.md#the-confirmation-code';

/** Needs the code, and changes nothing because it names no stop. */
const PROBE_PATH = '/v1/resume';

/** Posts an action with confirmation codes. See `postConfirmed`, which asks for them in the terminal. */
export type ConfirmedPost = typeof postConfirmed;

/**
 * Posts `path` to each sidecar. Prompts for codes until `needed` sidecars have accepted, or the user enters an empty
 * line.
 */
export async function postConfirmed(
  sidecars: readonly LocalSidecar[],
  path: string,
  terminal: Terminal,
  needed = sidecars.length,
): Promise<ConfirmedResults> {
  const results = new Map<LocalSidecar, ViewResponse>();
  const isDone = (): boolean =>
    [...results.values()].filter(({ kind }) => kind === 'answered').length >= needed;
  let open = sidecars;
  for (let code = NO_CODE; code !== '';) {
    const before = open.length;
    for (const sidecar of open) if (!isDone()) results.set(sidecar, await postWithCode(sidecar, path, code));
    open = open.filter((sidecar) => statusOf(results.get(sidecar)) === 401);
    if (open.length === 0 || isDone()) break;
    if (code !== NO_CODE && open.length === before) terminal.err('incorrect confirmation code\n');
    const line = await terminal.readLine(
      `Enter the confirmation code for ${open.map(({ name }) => name).join(' or ')} (shown in its terminal, unless you chose your own): `,
    );
    code = toCodeHeader(line);
  }
  return toConfirmedResults(results);
}

/** Posts `path` to a sidecar. `code` is a result of `toCodeHeader`. Never rejects. */
export function postWithCode({ origin }: LocalSidecar, path: string, code = NO_CODE): Promise<ViewResponse> {
  return postAction(origin, path, { [CODE_HEADER]: code });
}

/** Asks a sidecar whether it accepts the code. If it rejects it, it shows the right one in its terminal. */
export async function checkCode(
  sidecar: LocalSidecar,
  code: string | undefined,
): Promise<'accepted' | 'rejected' | 'unavailable'> {
  if (sidecar.isSuspended) return 'unavailable';
  const fetched = await postWithCode(sidecar, PROBE_PATH, code);
  if (fetched.kind === 'answered') return 'accepted';
  return statusOf(fetched) === 401 ? 'rejected' : 'unavailable';
}

/** Separates the responses of the sidecars that accepted a request from the errors of the others. */
export function toConfirmedResults(results: ReadonlyMap<LocalSidecar, ViewResponse>): ConfirmedResults {
  const failed = [...results].filter(([, { kind }]) => kind !== 'answered');
  return {
    answers: [...results.values()].flatMap((fetched) => (fetched.kind === 'answered' ? [fetched.body] : [])),
    problems: [...Map.groupBy(failed, ([, fetched]) => causeOf(fetched))].map(
      ([cause, all]) =>
        `${all.length > 1 ? 'each of ' : ''}${all.map(([{ name }]) => name).join(', ')} ${cause}`,
    ),
  };
}

function statusOf(fetched: ViewResponse | undefined): number | undefined {
  return fetched?.kind === 'rejected' ? fetched.status : undefined;
}

function causeOf(fetched: ViewResponse): string {
  const status = statusOf(fetched);
  if (status === 401) return 'requires its confirmation code for this action';
  return status === 403
    ? NO_TERMINAL
    : 'failed to perform the action: see its terminal output for the cause, and try again';
}
