// Parses questions and approval requests from JSON that another process wrote. Unknown fields are dropped.

import { UNITS } from '../call/unit.ts';
import { listOf, mapOf } from '../common/plain-value.ts';
import { integer, isTimeMs, oneOf, optional, string, type ValueCheck } from '../common/value-checks.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';
import {
  APPROVAL_STATES,
  type Approval,
  type ExhaustedBudget,
  MAX_ADDRESS_LENGTH,
  MAX_ADDRESSES,
  MAX_COUNTED,
  MAX_SHOWN,
  MAX_WHOLE_CALL,
  type Question,
  REMEMBER_SCOPES,
} from './approval.ts';
import { MAX_TURNS } from './remembered.ts';

type Checks<Of> = Readonly<Record<keyof Of, ValueCheck>>;

/** Maximum length of `what`. */
export const MAX_WHAT = 512;

const isTurn = integer(0, 2 ** 32);

const BUDGET: Checks<ExhaustedBudget> = {
  rule: string(1_024),
  key: list(10, string(256)),
  payer: string(513),
  unit: oneOf(UNITS),
  amount: integer(0, MAX_STEPS),
  endMs: optional(isTimeMs),
};

const QUESTION: Checks<Omit<Question, 'budget'>> = {
  namespace: string(256),
  agent: string(256),
  user: string(256),
  isOfMember: optional(oneOf([true, false])),
  pod: optional(string(256)),
  workload: optional(string(512)),
  policy: string(512),
  what: string(MAX_WHAT),
  digest: string(64),
  shown: string(MAX_SHOWN),
  session: optional(string(256)),
  repeatKey: optional(string(64)),
  addresses: optional(list(MAX_ADDRESSES, string(MAX_ADDRESS_LENGTH))),
  isOnlyAddresses: optional(oneOf([true, false])),
  turn: optional(isTurn),
  isDeferred: optional(oneOf([true])),
  counted: optional(list(MAX_COUNTED, string(16))),
};

const REQUEST: Checks<Omit<Approval, keyof Question>> = {
  id: string(64),
  subject: string(64),
  state: oneOf(APPROVAL_STATES),
  askedMs: isTimeMs,
  untilMs: isTimeMs,
  by: string(256),
  answeredMs: isTimeMs,
  claim: string(64),
  isNotified: oneOf([true, false]),
  callLength: optional(integer(0, MAX_WHOLE_CALL)),
  turns: optional(list(MAX_TURNS, isTurn)),
  remember: optional(oneOf(REMEMBER_SCOPES)),
  isWaiting: optional(oneOf([true, false])),
};

/** Parses a Question. Returns undefined if the data is invalid. */
export function parseQuestion(data: unknown): Question | undefined {
  const question = pick(QUESTION, data);
  const { budget: written } = mapOf(data);
  if (question === undefined || written === undefined) return question;
  const budget = pick(BUDGET, written);
  return budget && { ...question, budget };
}

/** The valid requests in a list; invalid entries are skipped. */
export function parseApprovals(data: unknown): Approval[] {
  return listOf(data).flatMap((each) => {
    const [question, request] = [parseQuestion(each), pick(REQUEST, each)];
    return question && request ? [{ ...question, ...request }] : [];
  });
}

function list(maxLength: number, check: ValueCheck): ValueCheck {
  return (value) => Array.isArray(value) && value.length <= maxLength && value.every(check);
}

function pick<Of>(checks: Checks<Of>, data: unknown): Of | undefined {
  const fields = mapOf(data);
  const entries: [string, ValueCheck][] = Object.entries(checks);
  if (!entries.every(([name, isValid]) => isValid(fields[name]))) return undefined;
  // The cast is safe because every field was validated.
  return Object.fromEntries(entries.map(([name]) => [name, fields[name]])) as Of;
}
