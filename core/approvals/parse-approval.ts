// Parses questions and approval requests from JSON that another process wrote. Unknown fields are dropped.

import { UNITS } from '../call/unit.ts';
import { listOf, mapOf } from '../common/plain-value.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';
import { APPROVAL_STATES, type Approval, type AskedBudget, MAX_SHOWN, type Question } from './approval.ts';

type Checks<Of> = Readonly<Record<keyof Of, (value: unknown) => boolean>>;

/** The most characters of `what`. */
export const MAX_WHAT = 512;

/** The last time that a Date can hold. */
export const MAX_TIME_MS = 8.64e15;

const text = (most: number) => (value: unknown) => typeof value === 'string' && value.length <= most;

const whole = (most: number) => (value: unknown) =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) <= most;

const BUDGET: Checks<AskedBudget> = {
  rule: text(1_024),
  key: (value) => Array.isArray(value) && value.length <= 10 && value.every(text(256)),
  payer: text(513),
  unit: (value) => UNITS.some((unit) => unit === value),
  amount: whole(MAX_STEPS),
  endMs: (value) => value === undefined || whole(MAX_TIME_MS)(value),
};

const QUESTION: Checks<Omit<Question, 'budget'>> = {
  namespace: text(256),
  agent: text(256),
  user: text(256),
  isOfMember: (value) => value === undefined || typeof value === 'boolean',
  policy: text(512),
  what: text(MAX_WHAT),
  digest: text(64),
  shown: text(MAX_SHOWN),
};

const REQUEST: Checks<Omit<Approval, keyof Question>> = {
  id: text(64),
  subject: text(64),
  state: (value) => APPROVAL_STATES.some((state) => state === value),
  askedMs: whole(MAX_TIME_MS),
  untilMs: whole(MAX_TIME_MS),
  by: text(256),
  answeredMs: whole(MAX_TIME_MS),
  claim: text(64),
  isNotified: (value) => typeof value === 'boolean',
};

/** Undefined if the data is not a valid question. */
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

function pick<Of>(checks: Checks<Of>, data: unknown): Of | undefined {
  const fields = mapOf(data);
  const entries: [string, (value: unknown) => boolean][] = Object.entries(checks);
  if (!entries.every(([name, isValid]) => isValid(fields[name]))) return undefined;
  return Object.fromEntries(entries.map(([name]) => [name, fields[name]])) as Of; // Each field was checked.
}
