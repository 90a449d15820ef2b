// Notices about write-offs. A write-off is an event rather than an ongoing state, so each notice lasts for a fixed
// time.

import { partsOfRule } from '../budgets/budget-name.ts';
import { describeKeys, describeReason, toTotals } from '../budgets/incident.ts';
import { toGiveBackWords, type WriteOff } from '../budgets/write-off.ts';
import { policyLabel } from '../denial/denial.ts';
import { describeAmount } from '../page/amount-words.ts';
import type { Notice, ToCommand } from './notice.ts';
import { summarizeByNamespace } from './storm.ts';

const NOTICE_MS = 900_000;

/** The write-offs of one budget in one incident. `sidecar` is NAMESPACE/NAME, if they all concern one sidecar. */
export type BudgetLoss = {
  readonly sidecar: string | undefined;
  readonly writeOffs: readonly [WriteOff, ...WriteOff[]];
};

/**
 * Describes the loss and how to resolve it. The suggested command includes the budget key only if the loss affects
 * exactly one key and `mayNameKey` is set.
 */
export function describeLoss(
  { writeOffs }: BudgetLoss,
  toCommand: ToCommand,
  mayNameKey = true,
): Pick<Notice, 'cause' | 'wayOut'> {
  const [first] = writeOffs;
  const { namespace, label, unit = 'Requests' } = partsOfRule(first.act.bucket.ruleId);
  const [{ units = 0, keys: count = 0 } = {}] = toTotals(writeOffs);
  const keys = count > 1 ? ` across ${describeKeys(count)}` : '';
  const words = mayNameKey && writeOffs.length === 1 ? toGiveBackWords(first) : undefined;
  return {
    cause: `The budget ${label} counts ${describeAmount(unit, units)} as spent${keys}, because ${describeReason(writeOffs)}.`,
    wayOut:
      words === undefined
        ? toHistoryRemedy(toCommand, namespace)
        : `If that amount was not actually spent, refund it: \`${toCommand(`budget ${words}`)}\`.`,
  };
}

/** One notice for each loss. */
export class WriteOffNotices {
  readonly #toCommand: ToCommand;
  #notices: Notice[] = [];

  constructor(toCommand: ToCommand) {
    this.#toCommand = toCommand;
  }

  add(loss: BudgetLoss): void {
    const [{ act: action }] = loss.writeOffs;
    const { namespace, policy, limit } = partsOfRule(action.bucket.ruleId);
    this.#notices.push({
      kind: 'FlyballBudgetWrittenOff',
      labels: {
        ...(namespace !== undefined && { namespace }),
        policy: policyLabel({ namespace, name: policy }),
        limit,
        cause: action.cause,
        ...(loss.sidecar !== undefined && { sidecar: loss.sidecar }),
      },
      occasion: action.id,
      ...describeLoss(loss, this.#toCommand),
      untilMs: action.atMs + NOTICE_MS,
    });
  }

  /** Returns the active notices, and drops the expired ones. */
  at(wallMs: number): Notice[] {
    this.#notices = this.#notices.filter(({ untilMs }) => untilMs > wallMs);
    const toWayOut = (namespace?: string): string => toHistoryRemedy(this.#toCommand, namespace);
    return summarizeByNamespace(this.#notices, { words: 'budget write-offs occurred', toWayOut }, wallMs);
  }
}

function toHistoryRemedy(toCommand: ToCommand, namespace: string | undefined): string {
  return `Run \`${toCommand('budget history', namespace)}\` for the totals, and the command that refunds them.`;
}
