// `flyball forget NAMESPACE/NAME --control URL`: declares a sidecar dead, which frees its allowances and slots
// immediately.

import { isMap } from '../../core/common/plain-value.ts';
import { postAction } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string, url } from '../../lib/runtime/setting-parsers.ts';
import type { ForgetReply, SidecarRun } from '../../operator/sidecars/forget-sidecar.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { toDuration } from '../terminal/duration.ts';
import { tableLines } from '../terminal/table.ts';

/** A setting of both `flyball forget` and `kubectl flyball forget`. */
export const INSTANCE_SETTING = {
  flag: '--instance',
  parser: string('ID'),
  doc: 'Which one, where several sidecars have the name: the command lists them.',
} as const;

const TABLE = {
  control: {
    flag: '--control',
    parser: url('http://127.0.0.1:15592'),
    doc: 'The health address of any control replica; it takes this from programs of its own machine alone.',
  },
  instance: INSTANCE_SETTING,
} as const;

/** Reports a dead sidecar to the control plane. */
export const forget: Command<typeof TABLE> = reportingProblems({
  name: 'forget',
  summary: 'free the allowances and slots that a dead sidecar held',
  group: 'operate',
  exitCodes: { 1: 'the sidecar is connected or unknown, or several have this name' },
  usage: ['forget NAMESPACE/NAME --control URL [--instance ID]'],
  description:
    'If a sidecar disappears without shutting down, its allowances and slots stay reserved, because it may only be disconnected. If\n' +
    'you know that it is dead, this frees them at once, at all replicas. A connected sidecar is not forgotten.\n' +
    'Be sure: a sidecar that still runs can go on with what it held, and limits can be exceeded by as much. When it connects again, it\n' +
    'counts as before.',
  examples: [
    ['flyball top --control http://127.0.0.1:15592', 'which sidecars are disconnected, and for how long'],
    ['flyball forget default/worker-7 --control http://127.0.0.1:15592', 'its machine is gone for good'],
  ],
  table: TABLE,
  positionals: { max: 1, hint: () => 'Give one sidecar at a time' },
  problemExitCode: EXIT.failed,
  run: async ({ settings: { control, instance }, words: [sidecar = ''], terminal, fail }) => {
    if (!/^[^/]+\/./.test(sidecar))
      return fail(
        'missing argument NAMESPACE/NAME: name the sidecar, as flyball top --control URL shows it',
        EXIT.usage,
      );
    if (control === undefined)
      return fail(
        'missing address of the control plane: give --control URL, such as http://127.0.0.1:15592',
        EXIT.usage,
      );
    return forgetAt(control, { sidecar, instance }, terminal);
  },
});

/**
 * Sends the request to the replica at this health address, and prints the result. Resolves to the exit code.
 *
 * @throws Problem (UNAVAILABLE) if the request fails.
 */
export async function forgetAt(control: URL, fetched: ForgetTarget, terminal: Terminal): Promise<number> {
  return show(await postForget(control, fetched.sidecar, fetched.instance), fetched, terminal);
}

async function postForget(control: URL, sidecar: string, instance: string | undefined): Promise<ForgetReply> {
  const query = new URLSearchParams({ sidecar, ...(instance === undefined ? {} : { instance }) });
  const fetched = await postAction(control, `/v1/forget?${query}`);
  if (fetched.kind === 'answered' && isForgetReply(fetched.body)) return fetched.body;
  if (fetched.kind === 'rejected' && fetched.status === 500)
    throw new Problem('UNAVAILABLE', 'the replica could not notify the others: does etcd answer? Try again');
  throw new Problem(
    'UNAVAILABLE',
    `no control replica that knows this command answers at ${control.origin}; is it running? Give the address of its --health, not that for sidecars`,
  );
}

/** Recognizes the response of a replica. The other fields are not validated. */
function isForgetReply(body: unknown): body is ForgetReply {
  return isMap(body) && typeof body.outcome === 'string' && Array.isArray(body.sidecars);
}

type ForgetTarget = { readonly sidecar: string; readonly instance: string | undefined };

/** Prints the result and returns the exit code. */
function show(
  { outcome, sidecars }: ForgetReply,
  { sidecar, instance }: ForgetTarget,
  terminal: Terminal,
): number {
  switch (outcome) {
    case 'forgotten':
      terminal.out(
        `${sidecar} is forgotten: its allowances and slots are free. Its shares of budgets count as spent; budget history shows how to give them back.\n`,
      );
      terminal.err(
        'flyball forget: warning: if it still runs and is only disconnected, it can go on with what it held, and limits can be exceeded by as much: stop it\n',
      );
      return EXIT.ok;
    case 'connected':
      terminal.err(
        `flyball forget: ${sidecar} is connected to ${sidecars[0]?.connectedTo.join(', ')}, so it lives and keeps what it holds. One that died just now counts as connected for up to 15 s: try again then\n`,
      );
      return EXIT.problems;
    case 'several':
      terminal.err(
        `flyball forget: ${sidecars.length} sidecars have the name ${sidecar}. Choose one with --instance ID\n`,
      );
      terminal.out(listOf(sidecars, terminal));
      return EXIT.problems;
    case 'unknown':
      terminal.err(
        sidecars.length === 0
          ? `flyball forget: no replica knows a sidecar ${sidecar}: it holds nothing, or the name is another one; flyball top --control URL lists disconnected sidecars\n`
          : `flyball forget: no sidecar ${sidecar} has the instance ${instance}; these are known\n`,
      );
      terminal.out(sidecars.length === 0 ? '' : listOf(sidecars, terminal));
      return EXIT.problems;
  }
}

function listOf(sidecars: readonly SidecarRun[], terminal: Terminal): string {
  const rows = sidecars.map(({ instance, agent, connectedTo, silentMs, place }) => [
    ...[instance, agent],
    connectedTo.length > 0 ? 'now' : silentMs === undefined ? 'unknown' : `${toDuration(silentMs)} ago`,
    place === '' ? 'unknown' : place,
  ]);
  const lines = tableLines(
    { head: ['instance', 'agent', 'last seen', 'boot id and network'], words: 4 },
    rows,
    outStyle(terminal),
  );
  return `${lines.join('\n')}\n`;
}
