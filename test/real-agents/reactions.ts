// How each client must react in the limits table of `make clients`.

import type { ClientSituation } from '../../scripts/reference/clients.ts';

type Reaction = { readonly ending: string; readonly maxRequests: number };
type Reactions = Readonly<Record<ClientSituation, Reaction>>;

/** The failure of a trial whose limit was not enforced, or had refilled before a slow client started. */
export const NOT_LIMITED = 'no call was held or denied';

const finishes = (maxRequests: number): Reaction => ({ ending: 'finishes', maxRequests });
const stops = (maxRequests: number): Reaction => ({ ending: 'stops with the text', maxRequests });

/** A client waits out a hold, retries once after a short denial, and shows any other denial without retrying. */
const USUAL: Reactions = {
  fits: finishes(1),
  held: finishes(1),
  short: finishes(2),
  long: stops(1),
  budget: stops(1),
  forbidden: stops(1),
};

/** The accepted deviations, by the client's name. README.md shows them. */
const DEVIATIONS: Readonly<Record<string, Partial<Reactions>>> = {
  'Claude Code': { forbidden: stops(3) },
  'Vercel AI SDK': { long: stops(3), budget: stops(3) },
  Mastra: { short: finishes(3) },
  opencode: {
    fits: finishes(2),
    held: finishes(2),
    short: finishes(3),
    long: stops(2),
    budget: stops(7),
    forbidden: stops(2),
  },
  'Bedrock: Claude Code': {
    fits: finishes(4),
    held: finishes(4),
    short: stops(4),
    long: stops(4),
    budget: stops(4),
    forbidden: stops(31),
  },
  'Bedrock: LangChain, Python': { short: stops(3) },
};

/** Lists how a cell, as `describe` in trial.ts returns it, differs from the reaction that is expected of this client. */
export function judgeReaction(
  client: string,
  situation: ClientSituation,
  cell: string | undefined,
): readonly string[] {
  if (cell === undefined) return [NOT_LIMITED];
  const { ending, maxRequests } = DEVIATIONS[client]?.[situation] ?? USUAL[situation];
  const [seenEnding, count = ''] = cell.split(', ');
  const requests = Number.parseInt(count, 10);
  const failures: string[] = [];
  if (seenEnding !== ending) failures.push(`expected "${ending}"`);
  if (requests === 0) failures.push('no request reached Flyball');
  if (requests > maxRequests) failures.push(`more requests than the expected ${maxRequests}`);
  return failures;
}
