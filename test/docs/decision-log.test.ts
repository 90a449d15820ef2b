// docs/reference/decision-log.md describes exactly what the sidecar writes.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { WaitCauses } from '../../core/denial/denial.ts';
import { DECISION_OUTCOMES, SETTLE_OUTCOMES } from '../../sidecar/call/outcomes.ts';
import { LogFormat } from '../../sidecar/observe/records/log-format.ts';
import {
  type DecisionRecord,
  parseLogLine,
  type SettlementRecord,
} from '../../sidecar/observe/records/log-line.ts';
import { CALL, DENIAL, decisionOf, settlementOf, VIOLATION } from '../sidecar/observe/records/log-samples.ts';

const PAGE = readFileSync(new URL('../../docs/reference/decision-log.md', import.meta.url), 'utf8');
const ID = '01MASJDKQXPNC96JYJ00000000';

// `Required` makes the compiler demand a value for each new optional input, so these lines have every field.
const MODEL_CHANGE: Required<ModelChange> = {
  from: 'gpt-4o',
  to: 'gpt-4o-mini',
  policy: 'agents/code-review',
  limit: 'day',
  fromSpentPercent: 70,
  spentPercent: 72,
  isShadow: false,
};
const CAUSES: Required<WaitCauses> = { ahead: 2, debt: 3, reserved: 4, extra: 5 };
const DECISION: Required<DecisionRecord> = {
  ...decisionOf(ID),
  call: {
    ...CALL,
    path: '/v1/files',
    keys: { 'label:team': 'research' },
    isFromModel: true,
    isPriceGuessed: true,
    isSubscription: true,
  },
  denial: {
    ...DENIAL,
    reason: 'ROUTE_NOT_METERED',
    host: 'api.openai.com',
    policy: VIOLATION.policy,
    violations: [{ ...VIOLATION, ...CAUSES, maxPerCall: 7 }],
  },
  outputCap: 100,
  modelChange: MODEL_CHANGE,
  budgetNote: { outcome: 'told', policy: 'agents/code-review', limit: 'day', isSigned: true },
  priorities: { namespace: 'High', cluster: 'Normal' },
};
const SETTLEMENT: Required<SettlementRecord> = {
  ...settlementOf(ID),
  cut: true,
  isPriceGuessed: true,
  isCostUnknown: true,
  isFree: true,
  isSubscription: true,
  host: 'api.openai.com',
};

const format = new LogFormat();
const LINES = [
  { name: 'decision', line: format.decision(DECISION), outcomes: DECISION_OUTCOMES },
  { name: 'settlement', line: format.settlement(SETTLEMENT), outcomes: SETTLE_OUTCOMES },
];

it.each(LINES)('the reference page lists each field of a $name with its type', ({ name, line }) => {
  expect(Object.fromEntries(rowsOf(`Fields of a ${name}`))).toEqual(
    Object.fromEntries(fieldsOf(JSON.parse(line))),
  );
});

it.each(LINES)('the reference page lists each outcome of a $name', ({ name, outcomes }) => {
  expect(rowsOf(`Outcomes of a ${name}`).map(([outcome]) => outcome)).toEqual(outcomes);
});

it('the sample lines parse, and have no missing or unknown field', () => {
  const samples = [...PAGE.matchAll(/^```json\n(.+)\n```$/gm)].map(([, line = '']) => line);
  const parsed = samples.map((line) => parseLogLine(line));
  expect(parsed).toEqual(samples.map((line) => JSON.parse(line)));
  expect(parsed.map((line) => line?.outcome)).toEqual(['allow', 'ok', 'deny']);
});

/** The first two cells of each row of the table under a heading. */
function rowsOf(heading: string): [string, string][] {
  const section = PAGE.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const body = section.slice(section.indexOf('|---'));
  return [...body.matchAll(/^\| `(.+?)` \| (.+?) \|/gm)].map(([, first = '', second = '']) => [
    first,
    second,
  ]);
}

/** The path and JSON type of each field, nested fields included: `limits[].unit`, `string`. */
function fieldsOf(object: object, prefix = ''): [string, string][] {
  return Object.entries(object).flatMap(([name, value]): [string, string][] => {
    const path = prefix + name;
    if (Array.isArray(value)) return [[path, 'array'], ...fieldsOf(value[0], `${path}[].`)];
    if (path === 'keys') return [[path, 'object']];
    if (typeof value === 'object') return [[path, 'object'], ...fieldsOf(value, `${path}.`)];
    return [[path, typeof value]];
  });
}
