// Renders the table of SDK behaviour in docs/signals.md from test/sdk/results.json.

import { renderTable, replaceSection } from '../sidecar/protocol/signals-reference.ts';

/** Titles of the tables, by the family of their SDKs. */
const FAMILIES = {
  official: "The providers' own SDKs",
  vercel: "Vercel's AI SDK",
  google: "Google's own, which repeat nothing by default",
} as const;

/** The recorded result of one call: only facts that are the same in every run. */
export type SdkResult = {
  readonly requests: number;
  /** How long the SDK waited before it retried: '' if it did not retry, otherwise a `Wait` of test/sdk/play.ts. */
  readonly waited: string;
  /** Status of the last answer. */
  readonly status: number;
  /** `served`, or the class of the error that the caller of the SDK sees. */
  readonly ends: string;
  /** Calls that reached the provider. */
  readonly reached: number;
};

/** The whole content of results.json. */
export type SdkResults = {
  /** One column each, in a table per family. */
  readonly sdks: readonly SdkColumn[];
  readonly situations: readonly SdkSituation[];
};

type SdkColumn = { readonly name: string; readonly family: keyof typeof FAMILIES; readonly title: string };

type SdkSituation = {
  /** A deny class, or `none` if the call is not denied. */
  readonly class: string;
  readonly cause: string;
  readonly cells: Readonly<Record<string, SdkCell>>;
};

type SdkCell = { readonly plain: SdkResult; readonly stream: SdkResult };

/**
 * Returns the page with its section `sdk-matrix` regenerated.
 *
 * @throws Error when the page lacks the section
 */
export function renderSdkSection(page: string, results: SdkResults): string {
  return replaceSection(page, 'sdk-matrix', renderMatrix(results));
}

function renderMatrix({ sdks, situations }: SdkResults): string {
  return Object.entries(FAMILIES)
    .map(([family, title]) => {
      const columns = sdks.filter((sdk) => sdk.family === family);
      return `${title}:\n\n${renderFamily(columns, situations)}`;
    })
    .join('\n');
}

function renderFamily(sdks: readonly SdkColumn[], situations: readonly SdkSituation[]): string {
  return renderTable(
    ['class', 'cause', ...sdks.map(({ title }) => title), 'calls that reached the provider'],
    situations.map((situation) => [
      situation.class,
      situation.cause,
      ...sdks.map(({ name }) => cellOf(situation, name)),
      reachedOf(sdks.flatMap(({ name }) => situation.cells[name] ?? [])),
    ]),
  );
}

function cellOf({ cells }: SdkSituation, sdk: string): string {
  const cell = cells[sdk];
  if (cell === undefined) return 'not tried';
  const plain = toWords(cell.plain);
  const stream = toWords(cell.stream);
  return plain === stream ? plain : `plain: ${plain}; streamed: ${stream}`;
}

const WAITS: Readonly<Record<string, string>> = {
  'own pace': 'at its own pace',
  'own pace, too early': 'at its own pace, too early',
};

function toWords({ requests, waited, status, ends }: SdkResult): string {
  return [
    requests === 1 ? '1 request' : `${requests} requests`,
    ...(waited === '' ? [] : [`waits ${WAITS[waited] ?? waited}`]),
    ends === 'served' ? ends : `${status} \`${ends}\``,
  ].join(', ');
}

function reachedOf(cells: readonly SdkCell[]): string {
  const counts = cells.flatMap(({ plain, stream }) => [plain.reached, stream.reached]);
  return [...new Set(counts)].join(' or ');
}
