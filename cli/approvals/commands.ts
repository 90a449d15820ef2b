// The `approvals`, `approve` and `deny` commands.

import { type ApproverVerdict, REMEMBER_SCOPES } from '../../core/approvals/approval.ts';
import { isCut } from '../../core/approvals/shown-call.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, oneOf, string } from '../../lib/runtime/setting-parsers.ts';
import { EXIT, type Invocation, type Terminal } from '../command/command.ts';
import { NARROWING_FLAGS, namespaceOf } from '../command/namespace-flags.ts';
import { outStyle } from '../command/output-style.ts';
import { adminCommand, controlFlag, type Target } from '../command/target.ts';
import { describeApproval, describeVerdict } from './approval-lines.ts';
import { machineApprovals } from './machine-approvals.ts';

const CONTROL = controlFlag(
  'The health address of any control replica. Uses that control plane instead of this machine.',
);

const LIST_FLAGS = {
  history: {
    flag: '--history',
    parser: boolean(),
    default: 'false',
    doc: 'List all past verdicts, without tool arguments.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'Print one line of JSON per request.' },
} as const;

const APPROVE_FLAGS = {
  remember: {
    flag: '--remember',
    parser: oneOf(REMEMBER_SCOPES),
    doc: "session: also allow the same call, and its addresses, for the rest of the run or session. always: also trust the call's addresses from now on.",
  },
  amount: {
    flag: '--amount',
    parser: string('N'),
    doc: "The amount to add, in the budget's unit, such as 5.00 or 200k. Defaults to the requested amount.",
  },
} as const;

const LISTS =
  'Lists pending approval requests with their tool arguments, remembered approvals, and other verdicts that can\n' +
  'still be changed. With an ID, shows only that request, with its whole call. See docs/guides/approvals.md.';

const APPROVES =
  'Allows a tool call once, with the arguments that were shown, or tops up a budget for its current period.\n' +
  'Overrides an earlier denial. Exits with 1 if the request has expired or its approval was already used.';

const DENIES =
  "Denies the call, and its retries until the user's next message. Overrides an earlier unused approval,\n" +
  'and withdraws a remembered one. Exits with 1 if the request has expired or its approval was already used.';

const CODE =
  '\nflyball run, serve and control require their confirmation code, which is read from standard input.';

export const approvals = adminCommand({
  name: 'approvals',
  summary: 'list tool calls and budget requests awaiting approval',
  group: 'intervene',
  exitCodes: { 1: 'the request with this ID was not found' },
  flyball: {
    usage: ['approvals [ID] [--history] [--json] [--control URL]'],
    description: LISTS,
    examples: [['flyball approvals', "from all of this user's run and serve processes"]],
    table: { ...LIST_FLAGS, ...CONTROL },
  },
  kubectl: {
    usage: ['approvals [ID] [-n NAMESPACE | -A] [--history] [--json]'],
    description: LISTS,
    examples: [['kubectl flyball approvals', 'in all namespaces that you can access']],
    table: { ...NARROWING_FLAGS, ...LIST_FLAGS },
  },
  positionals: { max: 1, hint: () => 'To decide a request, use approve ID or deny ID' },
  run: async ({ settings, words: [id], terminal }, at) => {
    const { history, json } = settings;
    return at.withAdmin(
      () => machineApprovals(terminal),
      async (admin) => {
        const listed = history ? await admin.approvalHistory() : await admin.approvals();
        const all = listed.filter((each) => id === undefined || each.id === id);
        if (all.length === 0) return reportNone(id, history, terminal, at);
        const hasMore = id !== undefined && all.some(({ shown }) => isCut(shown));
        const wholeCall = hasMore ? await admin.approvalCall(id) : undefined;
        const layout = { isInCluster: at.kind !== 'machine', columns: outStyle(terminal).columns, wholeCall };
        for (const each of all)
          terminal.out(`${json ? JSON.stringify({ ...each, wholeCall }) : describeApproval(each, layout)}\n`);
        return EXIT.ok;
      },
      namespaceOf(settings),
    );
  },
});

/** Says that nothing was found, and returns the exit code. */
function reportNone(id: string | undefined, isHistory: boolean, terminal: Terminal, at: Target): number {
  const all = isHistory ? 'no verdicts' : 'no approval requests';
  terminal.err(`${id === undefined ? all : `request ${id} not`} found ${placeOf(at)}\n`);
  return id === undefined ? EXIT.ok : EXIT.problems;
}

const ONE_ID = {
  required: 'ID',
  max: 1,
  hint: () => 'Specify one ID; the approvals command lists them',
};

export const approve = adminCommand({
  name: 'approve',
  summary: 'approve a tool call or a budget request',
  group: 'intervene',
  exitCodes: { 1: 'the request has expired, or its approval was already used' },
  flyball: {
    usage: ['approve ID [--remember session|always | --amount N] [--control URL]'],
    description: APPROVES + CODE,
    examples: [
      ['flyball approve 3f9a1c2e07 --amount 10.00', 'add $10 to a USD budget'],
      ['flyball approve 3f9a1c2e07 --remember always', "trust the call's addresses"],
    ],
    table: { ...APPROVE_FLAGS, ...CONTROL },
  },
  kubectl: {
    usage: ['approve ID [-n NAMESPACE | -A] [--remember session|always | --amount N]'],
    description: APPROVES,
    examples: [['kubectl flyball approve 3f9a1c2e07', "requires the admin role in the request's namespace"]],
    table: { ...NARROWING_FLAGS, ...APPROVE_FLAGS },
  },
  positionals: ONE_ID,
  run: async (invocation, at) => {
    const { amount, remember } = invocation.settings;
    if (amount !== undefined && remember !== undefined)
      return invocation.fail('--amount cannot be combined with --remember', EXIT.usage);
    return submitVerdict(invocation, at, { isYes: true, amount, remember });
  },
});

export const deny = adminCommand({
  name: 'deny',
  summary: 'deny a tool call or a budget request',
  group: 'intervene',
  exitCodes: { 1: 'the request has expired, or its approval was already used' },
  flyball: {
    usage: ['deny ID [--control URL]'],
    description: DENIES + CODE,
    examples: [['flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
    table: CONTROL,
  },
  kubectl: {
    usage: ['deny ID [-n NAMESPACE | -A]'],
    description: DENIES,
    examples: [['kubectl flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
    table: NARROWING_FLAGS,
  },
  positionals: ONE_ID,
  run: (invocation, at) => submitVerdict(invocation, at, { isYes: false }),
});

async function submitVerdict(
  { settings, words: [id = ''], terminal }: Invocation<Record<never, never>>,
  at: Target,
  given: Pick<ApproverVerdict, 'isYes' | 'amount' | 'remember'>,
): Promise<number> {
  const by = await at.user();
  return at.withAdmin(
    () => machineApprovals(terminal),
    async (admin) => {
      const result = await admin.answer({ ...given, id, by });
      if (result.outcome === 'invalid')
        throw new Problem('INVALID', `${given.remember ? '--remember' : '--amount'} ${result.problem}`);
      if (result.outcome === 'failed') throw new Problem('UNAVAILABLE', result.problem);
      if (result.outcome === 'done' || result.outcome === 'unchanged') {
        terminal.out(`${describeVerdict(result.approval)}\n`);
        return EXIT.ok;
      }
      terminal.err(
        `request ${id} not found ${placeOf(at)}: it has expired, or its approval was already used\n`,
      );
      return EXIT.problems;
    },
    namespaceOf(settings),
  );
}

function placeOf({ kind }: Target): string {
  return kind === 'machine'
    ? 'in any flyball run, serve or mcp on this machine (for a control plane, use --control URL)'
    : 'in the control plane';
}
