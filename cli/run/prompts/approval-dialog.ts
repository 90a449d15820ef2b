// The prompt that Ctrl-Z opens while approval requests are open.

import { setTimeout as delay } from 'node:timers/promises';
import { type Approval, REMEMBER_SCOPES } from '../../../core/approvals/approval.ts';
import type { VerdictOutcome } from '../../../core/approvals/approval-list.ts';
import { rememberScopesOf } from '../../../core/approvals/remembered.ts';
import type { OwnApprovals } from '../../../sidecar/steps/approvals/open-approvals.ts';
import { describeApproval } from '../../approvals/approval-lines.ts';
import { toWholeCallLines } from '../../approvals/argument-lines.ts';
import { systemUser } from '../../command/system-user.ts';
import { fillLines } from '../../command/wrap.ts';
import { askConfirmed, createPromptCode } from './confirmed-input.ts';
import type { Prompt } from './suspension.ts';

const VERDICT = /^(?:(?<yes>y|yes)(?: (?<amount>\S+))?|(?<scope>s|session|a|always)|n|no)$/i;

const VIEW = /^(?:v|view)$/i;

/** A held call gets this long to receive its verdict, in steps. */
const DELIVERY_STEP_MS = 50;
const DELIVERY_STEPS = 20;

/**
 * Asks for a verdict on each open request, starting with those that a call is waiting for. Resolves to whether any was
 * decided. `needsCode` is false under `--confirmation none`.
 */
export async function askForVerdicts(
  approvals: OwnApprovals,
  needsCode: boolean,
  prompt: Prompt,
): Promise<boolean> {
  const shown = new Set<string>();
  let hasDecided = false;
  while (!prompt.hasLeft()) {
    const open = (await approvals.listOpen()).filter(({ id }) => !shown.has(id));
    const request = open.find((each) => isHeld(approvals, each)) ?? open[0];
    if (request === undefined) break;
    shown.add(request.id);
    const code = needsCode ? createPromptCode() : undefined;
    const usage = describeInput(request, code);
    const { columns } = prompt;
    const lines = [
      // The steps say whether a call is waiting.
      ...describeApproval(
        { ...request, isWaiting: undefined },
        { columns, prefix: 'flyball: approval request ', toSeeCall: `type ${toTyped('v', code)}` },
      ).split('\n'),
      // What the person must type stays on one line.
      ...describeSteps(usage, isHeld(approvals, request), open.length - 1).flatMap((step) =>
        fillLines(step.match(/"[^"]*"\S*|\S+/g) ?? [], columns, '  '),
      ),
    ];
    for (const line of lines) prompt.say(line);
    const mismatch = `nothing was decided: type ${usage}`;
    const apply = async (text: string): Promise<string | undefined> => {
      if (!VIEW.test(text)) return decide(approvals, request, text, mismatch);
      const wholeCall = (await approvals.wholeCall(request.id)) ?? '';
      for (const line of toWholeCallLines(wholeCall)) prompt.say(`  ${line}`);
      return `Type ${usage}.`;
    };
    if (await askConfirmed(prompt, { code, mismatch, apply })) hasDecided = true;
  }
  return hasDecided;
}

function isHeld(approvals: OwnApprovals, request: Approval): boolean {
  return approvals.held().some(({ id }) => id === request.id);
}

function describeSteps(usage: string, hasCall: boolean, others: number): string[] {
  const next = others > 0 ? `see the next request (${others} more)` : 'decide later';
  return [
    ...(hasCall ? [] : ['The call is no longer held. Your verdict applies when the agent tries it again.']),
    `Type ${usage}.`,
    `Or press Enter to ${next}, or Ctrl-Z to go to the shell.`,
  ];
}

function toTyped(words: string, code: string | undefined): string {
  return code ? `"${words} ${code}"` : `"${words}"`;
}

function describeInput(request: Approval, code: string | undefined): string {
  const quote = (words: string): string => toTyped(words, code);
  const other = request.budget
    ? `${quote('y AMOUNT')} to add another amount, `
    : rememberScopesOf(request)
        .map((scope) => `${quote(scope.charAt(0))} for "${scope}", `)
        .join('');
  return `${quote('y')} to approve, ${other}or ${quote('n')} to deny`;
}

function describeFailure(result: VerdictOutcome): string | undefined {
  switch (result.outcome) {
    case 'done':
      return undefined;
    case 'invalid':
      return `nothing was decided: the amount ${result.problem}`;
    case 'failed':
      return `${result.problem}; press Enter to continue`;
    case 'unknown':
      return 'this request has expired; press Enter to continue';
    default: {
      const { by, state } = result.approval;
      return `${by} has already ${state === 'denied' ? 'denied' : 'approved'} this request; press Enter to continue`;
    }
  }
}

/** Resolves to why the verdict in `text` had no effect, or to undefined if it was recorded. */
async function decide(
  approvals: OwnApprovals,
  request: Approval,
  text: string,
  mismatch: string,
): Promise<string | undefined> {
  const typed = VERDICT.exec(text)?.groups;
  const remember = REMEMBER_SCOPES.find((scope) => scope[0] === typed?.scope?.[0]?.toLowerCase());
  if (typed === undefined || (typed.amount && !request.budget)) return mismatch;
  if (remember !== undefined && !rememberScopesOf(request).includes(remember)) return mismatch;
  const amount = request.budget?.unit === 'USD' ? typed.amount?.replace(/^\$/, '') : typed.amount;
  const result = await approvals.decide({
    id: request.id,
    isYes: (typed.yes ?? remember) !== undefined,
    remember,
    amount,
    by: systemUser(),
  });
  const problem = describeFailure(result);
  if (problem !== undefined) return problem;
  // The next call of the same response opens its request only after this one has its verdict.
  for (let step = 0; step < DELIVERY_STEPS && isHeld(approvals, request); step++)
    await delay(DELIVERY_STEP_MS);
  return undefined;
}
