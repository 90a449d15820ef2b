// Access to the current user's approval requests on this machine.

import type { Approval, ApproverVerdict } from '../../core/approvals/approval.ts';
import { applyVerdict, type VerdictOutcome, withoutEnded } from '../../core/approvals/approval-list.ts';
import { parseApprovals } from '../../core/approvals/parse-approval.ts';
import { type Admin, ROUTES } from '../../lib/admin/admin.ts';
import { getRawView } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { LocalApprovalStore, readVerdicts } from '../../sidecar/steps/approvals/local-approval-store.ts';
import { TrustFiles } from '../../sidecar/steps/approvals/trust-files.ts';
import type { Terminal } from '../command/command.ts';
import { errStyle } from '../command/output-style.ts';
import { knownFolders } from '../command/state-folder.ts';
import { postConfirmed } from '../confirm/confirmed-action.ts';
import {
  askAll,
  checkResponded,
  findMachine,
  isUnresponsive,
  type Machine,
  type SidecarReply,
} from '../machine/machine.ts';
import { createTextLog } from '../terminal/text-log.ts';
import { describeApproval } from './approval-lines.ts';

type ApprovalAdmin = Pick<Admin, 'approvals' | 'approvalCall' | 'approvalHistory' | 'answer'>;

const LIST_PATH = ROUTES.approvals.toPath(undefined);

/** Lists the approval requests, each with the process that has it. Those of a suspended process have no arguments. */
export async function listApprovals(machine: Machine) {
  return toListed(await askAll(withApprovals(machine), LIST_PATH));
}

/** Returns the whole call of an open request, from the process that has it. */
export async function fetchWholeCall(machine: Machine, id: string): Promise<string | undefined> {
  const { toPath, parseBody } = ROUTES.approvalCall;
  const replies = await askAll(withApprovals(machine), toPath(id), getRawView);
  return replies.map(({ body }) => parseBody(body, id)).find((call) => call !== undefined);
}

/** Omits the sidecars of a control plane. They lack these routes, and would report a request as their agent's denied call. */
function withApprovals(machine: Machine): Machine {
  return { ...machine, sidecars: machine.sidecars.filter(({ storage }) => storage !== 'control') };
}

function toListed(replies: readonly SidecarReply[]) {
  return replies.flatMap((reply) =>
    approvalsIn(reply).map((approval) => ({ sidecar: reply.sidecar, approval })),
  );
}

function approvalsIn({ sidecar: { openApprovals }, body }: SidecarReply): readonly Approval[] {
  if (openApprovals === undefined) return parseApprovals(body);
  // A suspended process cannot say whether its calls are still waiting.
  return withoutEnded(openApprovals, Date.now()).map((each) => ({ ...each, isWaiting: undefined }));
}

function describeUnresponsive({ sidecar: { name, isSuspended } }: SidecarReply): string {
  return isSuspended
    ? `${name} is suspended: resume it with fg to see the arguments of its calls, or to decide a request\n`
    : `${name} is not responding, so its requests are not listed\n`;
}

function readTrusted(folders: readonly string[]): Approval[] {
  return folders.flatMap((folder) => new TrustFiles(folder).read());
}

/** Adds the trusted addresses that are saved in these folders to the requests of the processes. Lists each once. */
export function withTrusted(requests: readonly Approval[], folders: readonly string[]): Approval[] {
  return [...new Map([...readTrusted(folders), ...requests].map((each) => [each.id, each])).values()];
}

/** Returns the verdicts in these folders, oldest first. A verdict that several folders have is listed once. */
export async function readAllVerdicts(folders: readonly string[]): Promise<Approval[]> {
  const all = (await Promise.all(folders.map(readVerdicts))).flat();
  return [...new Map(all.map((each) => [JSON.stringify(each), each])).values()].sort(
    (a, b) => a.answeredMs - b.answeredMs,
  );
}

/**
 * Applies a verdict to a saved approval, in each folder that has it. It can only withdraw it, so it needs neither a
 * running process nor a confirmation code.
 */
async function decideTrusted(
  { id, subject }: Approval,
  verdict: ApproverVerdict,
  terminal: Terminal,
): Promise<VerdictOutcome> {
  const nowMs = Date.now();
  const outcomes = knownFolders(terminal.env)
    .filter((folder) => new TrustFiles(folder).ids().includes(id))
    .map((folder) => new LocalApprovalStore(folder, createTextLog(terminal)))
    .map((store) => store.update(subject, (list) => applyVerdict(list, verdict, nowMs)));
  return (await Promise.all(outcomes))[0] ?? { outcome: 'unknown' };
}

/**
 * Manages the trusted addresses, and the requests of all local `flyball run` and `flyball serve` processes.
 * Processes that use a control plane are not included.
 *
 * @throws Problem (as a rejection) from any method. The message includes the fix.
 */
export function machineApprovals(terminal: Terminal, post = postConfirmed): ApprovalAdmin {
  const askMachine = () => askAll(withApprovals(findMachine(terminal.env)), LIST_PATH);
  return {
    approvals: async () => {
      const replies = await askMachine();
      for (const reply of replies.filter(isUnresponsive)) terminal.err(describeUnresponsive(reply));
      for (const { tooOld } of replies) if (tooOld !== undefined) terminal.err(`${tooOld}\n`);
      return withTrusted(replies.flatMap(approvalsIn), knownFolders(terminal.env));
    },
    approvalCall: (id) => fetchWholeCall(findMachine(terminal.env), id),
    approvalHistory: () => readAllVerdicts(knownFolders(terminal.env)),
    answer: async (verdict) => {
      const trusted = readTrusted(knownFolders(terminal.env)).find(({ id }) => id === verdict.id);
      if (trusted !== undefined) return decideTrusted(trusted, verdict, terminal);
      const replies = await askMachine();
      const found = toListed(replies).find(({ approval }) => approval.id === verdict.id);
      checkResponded(replies.filter(({ sidecar }) => found === undefined || sidecar === found.sidecar));
      if (found === undefined) return { outcome: 'unknown' };
      terminal.err(`${describeApproval(found.approval, errStyle(terminal))}\n`);
      const { toPath, parseBody } = ROUTES.answer;
      const { answers, problems } = await post([found.sidecar], toPath(verdict), terminal);
      if (problems.length > 0) throw new Problem('UNAVAILABLE', problems.join('; '));
      return parseBody(answers[0], verdict);
    },
  };
}
