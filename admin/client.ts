// Reads the result of a request to the health address of a control replica.

import { Problem } from '../runtime/problem.ts';
import type { ViewResponse } from './view-client.ts';

const NO_ANSWER =
  'gives no answer: do the replica and its etcd run, and is this the address of its --health?';

/**
 * Returns the response body, or throws a Problem that says what to do. `topic` names what was requested, such as
 * `stops`.
 */
export function replicaBody(fetched: ViewResponse, { origin }: URL, topic: string): unknown {
  if (fetched.kind === 'answered') return fetched.body;
  const causes: Readonly<Record<number, string>> = {
    403: 'answers only programs on its machine: run this there, with 127.0.0.1 in the URL',
    404: `knows no ${topic}: give the --health address of a control replica, or upgrade it`,
    500: `cannot read or write the ${topic}: does etcd answer, and has it room? Try again`,
  };
  const cause = fetched.kind === 'rejected' ? causes[fetched.status] : undefined;
  throw new Problem('UNAVAILABLE', `${origin} ${cause ?? NO_ANSWER}`);
}
