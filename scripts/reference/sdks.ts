// The table of test/sdk/README.md about what SDKs do, from test/sdk/results.json.

import { readFileSync } from 'node:fs';
import { code, type Sections, table, unique } from './markdown.ts';

/** The column of each family of SDKs. */
const FAMILIES = { official: 'OpenAI and Anthropic', vercel: 'Vercel', google: 'Google' } as const;

const WAITS: Readonly<Record<string, string>> = {
  'own pace': 'at its own pace',
  'own pace, too early': 'at its own pace, too early',
};

/** The recorded result of one call: only facts that are the same in every run. */
export type SdkResult = {
  readonly requests: number;
  /** How long the SDK waited before it retried: '' if it did not retry, otherwise a `Wait` of test/sdk/play.ts. */
  readonly waited: string;
  /** The status of the last response. */
  readonly status: number;
  /** `served`, or the class of the error that the caller of the SDK sees. */
  readonly ends: string;
  /** Calls that reached the provider. */
  readonly reached: number;
};

/** The whole content of results.json. */
export type SdkResults = {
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

export const SDK_SECTIONS: Sections = {
  'sdk-matrix': renderSdks(
    JSON.parse(readFileSync(new URL('../../test/sdk/results.json', import.meta.url), 'utf8')),
  ),
};

/** A row for each situation and a column for each family, followed by the SDKs of each family. */
export function renderSdks({ sdks, situations }: SdkResults): string {
  const families = Object.entries(FAMILIES).map(([family, title]) => ({
    title,
    members: sdks.filter((sdk) => sdk.family === family),
  }));
  const rows = situations.map((situation) => [
    situation.class,
    situation.cause,
    ...families.map(({ members }) => cellOf(situation, members)),
  ]);
  const versions = families.map(
    ({ title, members }) => `- ${title}: ${members.map((sdk) => sdk.title).join('; ')}`,
  );
  return [table(['class', 'cause', ...Object.values(FAMILIES)], rows), '', ...versions].join('\n');
}

/**
 * Describes an SDK family's behaviour, listing variants separately if its SDKs, or streaming and non-streaming calls,
 * differ.
 */
function cellOf({ cells }: SdkSituation, members: readonly SdkColumn[]): string {
  const calls = members.flatMap(({ name, title }) => [
    { who: `${title} (plain)`, result: cells[name]?.plain },
    { who: `${title} (streamed)`, result: cells[name]?.stream },
  ]);
  const groups = Map.groupBy(calls, ({ result }) => (result === undefined ? 'not tried' : toWords(result)));
  const texts = [...groups].map(([words, alike]) => {
    const errors = unique(alike.flatMap(({ result }) => result?.ends ?? [])).filter(
      (end) => end !== 'served',
    );
    const text = `${words} ${errors.map(code).join(' or ')}`.trimEnd();
    return groups.size === 1 ? text : `${alike.map(({ who }) => who).join(', ')}: ${text}`;
  });
  return texts.join('; ');
}

/** Describes a result, omitting the error class because SDKs name it differently. */
function toWords({ requests, waited, status, ends, reached }: SdkResult): string {
  const isServed = ends === 'served';
  return [
    requests === 1 ? '1 request' : `${requests} requests`,
    ...(reached === Number(isServed) ? [] : [`${reached} reached the provider`]),
    ...(waited === '' ? [] : [`waits ${WAITS[waited] ?? waited}`]),
    isServed ? ends : status,
  ].join(', ');
}
