// `flyball forget NAMESPACE/NAME --control URL`: declares a sidecar dead, which frees its allowances and slots
// immediately.

import { toDuration } from '../../core/common/duration.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { isForeign, OTHER_ACCOUNT, postAction } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string, url } from '../../lib/runtime/setting-parsers.ts';
import type { ForgetReply, SidecarRun } from '../../operator/sidecars/forget-sidecar.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { postToReplica } from '../command/replica-code.ts';
import { tableLines } from '../terminal/table.ts';

/** A setting of both `flyball forget` and `kubectl flyball forget`. */
export const INSTANCE_SETTING = {
  flag: '--instance',
  parser: string('ID'),
  doc: 'The instance to forget, if several sidecars have the same name. The command lists their IDs.',
} as const;

const TABLE = {
  control: {
    flag: '--control',
    parser: url('http://127.0.0.1:15592'),
    doc: 'The health address of any control replica. The replica accepts this request only from its own account, with its confirmation code.',
  },
  instance: INSTANCE_SETTING,
} as const;

/** Reports a dead sidecar to the control plane. */
export const forget: Command<typeof TABLE> = reportingProblems({
  name: 'forget',
  summary: "release a dead sidecar's fallback allowances and slots",
  group: 'operate',
  exitCodes: { 1: 'the sidecar is connected or unknown, or the name is ambiguous' },
  usage: ['forget NAMESPACE/NAME --control URL [--instance ID]'],
  description:
    'If a sidecar disappears without shutting down, its allowances and slots stay reserved, because it may only be disconnected. If\n' +
    'you know that it is dead, this command releases them immediately on all replicas. A connected sidecar cannot be forgotten.\n' +
    'Warning: a sidecar that is still running can continue to use them, so limits can be exceeded by that amount. If it reconnects,\n' +
    'it is counted again.',
  examples: [
    ['flyball top --control http://127.0.0.1:15592', 'list disconnected sidecars, and for how long'],
    [
      'flyball forget default/worker-7 --control http://127.0.0.1:15592',
      'after its machine is permanently lost',
    ],
  ],
  table: TABLE,
  positionals: { max: 1, hint: () => 'Specify one sidecar at a time' },
  problemExitCode: EXIT.failed,
  run: async ({ settings: { control, instance }, words: [sidecar = ''], terminal, fail }) => {
    if (!/^[^/]+\/./.test(sidecar))
      return fail(
        'missing argument NAMESPACE/NAME: specify the sidecar as shown by flyball top --control URL',
        EXIT.usage,
      );
    if (control === undefined)
      return fail(
        'missing control plane address: pass --control URL, such as http://127.0.0.1:15592',
        EXIT.usage,
      );
    return forgetAt(control, { sidecar, instance }, terminal);
  },
});

/**
 * Sends the forget request to a replica and prints the result. `control` is the replica's health address. Resolves to
 * the exit code.
 *
 * @throws Problem (UNAVAILABLE) if the request fails.
 */
export async function forgetAt(control: URL, fetched: ForgetTarget, terminal: Terminal): Promise<number> {
  return show(await postForget(control, fetched, terminal), fetched, terminal);
}

async function postForget(
  control: URL,
  { sidecar, instance }: ForgetTarget,
  terminal: Terminal,
): Promise<ForgetReply> {
  const query = new URLSearchParams({ sidecar, ...(instance === undefined ? {} : { instance }) });
  const fetched = await postToReplica(control, terminal, (headers) =>
    postAction(control, `/v1/forget?${query}`, headers),
  );
  if (isForeign(fetched)) throw new Problem('UNAVAILABLE', `${control.origin} ${OTHER_ACCOUNT}`);
  if (fetched.kind === 'answered' && isForgetReply(fetched.body)) return fetched.body;
  if (fetched.kind === 'rejected' && fetched.status === 500)
    throw new Problem(
      'UNAVAILABLE',
      'failed to notify the other replicas: check that etcd is reachable, and try again',
    );
  throw new Problem(
    'UNAVAILABLE',
    `no control replica that supports this command responded at ${control.origin}; check that it is running, and use its --health address, not its address for sidecars`,
  );
}

/** Checks just enough of the body to identify it as a replica's response. The other fields are not validated. */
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
        `Forgot ${sidecar} and released its allowances and slots. Its budget shares count as spent; budget history shows how to refund them.\n`,
      );
      terminal.err(
        'flyball forget: warning: if the sidecar is only disconnected, stop it: it can continue to use its allowances and slots, so limits can be exceeded by that amount\n',
      );
      return EXIT.ok;
    case 'connected':
      terminal.err(
        `flyball forget: ${sidecar} is still connected to ${sidecars[0]?.connectedTo.join(', ')}, so nothing was released. A sidecar counts as connected for up to 15 s after it dies: try again after that\n`,
      );
      return EXIT.problems;
    case 'several':
      terminal.err(
        `flyball forget: ${sidecars.length} sidecars are named ${sidecar}. Choose one with --instance ID\n`,
      );
      terminal.out(listOf(sidecars, terminal));
      return EXIT.problems;
    case 'unknown':
      terminal.err(
        sidecars.length === 0
          ? `flyball forget: sidecar ${sidecar} not found on any replica: it has nothing to release, or the name is wrong; flyball top --control URL lists disconnected sidecars\n`
          : `flyball forget: instance ${instance} of sidecar ${sidecar} not found; known instances:\n`,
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
