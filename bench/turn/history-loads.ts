// Turns whose tool call makes the starter policy search the conversation. The starter allows each of these calls.

import { MESSAGES, toClosing } from './messages.ts';
import { HISTORY, sourceCode, TASK, type TurnApi } from './workload.ts';

type Load = {
  readonly name: string;
  readonly tool: string;
  readonly args: object;
  readonly task?: (session: string) => string;
  readonly resultOf?: (name: string, bytes: number) => string;
};

const CONTACTS = 4_000;

/** A tracker's results. The status that the model copies is in each record, but in none of their prose. */
function records(name: string, bytes: number): string {
  const recordOf = (at: number) => ({
    key: `${name}-${at}`,
    status: 'Waiting',
    text: `The build of part ${at} has been failing since the last release.`,
  });
  const count = Math.round(bytes / JSON.stringify(JSON.stringify(recordOf(10))).length);
  return JSON.stringify(Array.from({ length: count }, (_, at) => recordOf(at)));
}

function contacts(session: string): string {
  const others = Array.from({ length: CONTACTS }, (_, at) => `u${at}@${session.slice(0, 8)}.partner.org`);
  return `${TASK} Our contacts are ${others.join(', ')}, and last@partner.org`;
}

const LOADS: readonly Load[] = [
  { name: 'write', tool: 'mcp__tracker__assign', args: { title: 'Flaky upload test', labels: ['urgent'] } },
  { name: 'copied_field', tool: 'mcp__tracker__assign', args: { status: 'Waiting' }, resultOf: records },
  { name: 'address', tool: 'mcp__people__get_profile', args: { email: 'last@partner.org' }, task: contacts },
];

/** Each has the API of `MESSAGES`. The provider tells them apart by the query. */
export const HISTORY_LOADS: readonly TurnApi[] = LOADS.map(({ name, tool, args, task, resultOf }) => {
  const argumentsOf = (id: string): string => JSON.stringify({ id, ...args });
  return {
    ...MESSAGES,
    name,
    path: `${MESSAGES.path}?${name}`,
    request: (session) => ({
      ...MESSAGES.request(session),
      ...(task && { messages: [{ role: 'user', content: task(session) }, HISTORY] }),
    }),
    closing: (id, inputTokens) => toClosing(tool, [argumentsOf(id)], id, inputTokens),
    argumentsOf,
    resultOf: resultOf ?? sourceCode,
  };
});
