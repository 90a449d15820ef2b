// Runs every SDK in every situation, plain and streamed, through the real sidecar. Checks what went over the wire, what
// the SDK's caller got, and that no denied call reached the provider. `REWRITE=1` writes results.json, which
// test/sdk/README.md shows.

import { describe, expect, it, vi } from 'vitest';
import type { SdkResult, SdkResults } from '../../scripts/reference/sdks.ts';
import { expectGolden } from '../golden-file.ts';
import { useDrivers } from './driver.ts';
import { expectedCell } from './expectations.ts';
import { type Cell, type Played, play } from './play.ts';
import { type Family, readSdks, type Sdk } from './sdks.ts';
import { SITUATIONS, type SituationName } from './situations.ts';
import type { WireAnswer } from './wire-tap.ts';

const MODES = ['plain', 'stream'] as const;
const SITUATION_NAMES = Object.keys(SITUATIONS) as SituationName[]; // A constant object has no other keys.

const sdks = readSdks();
const driverOf = useDrivers(sdks);
const cells = new Map<string, Cell>();

// Limit concurrency, so that busy SDKs do not delay the retries of others.
vi.setConfig({ maxConcurrency: 6 });

/** The error text follows the status, or the prefix that Vercel's SDK adds after retrying. */
const SHOWN: Readonly<Record<Family, RegExp>> = {
  official: /^(?:Error code: )?\d{3} (?:- )?[A-Zm][^{}]*$/,
  // Google's SDKs show the entire body, including policy names.
  google: /"message":"|'message': ['"]/,
  vercel: /^(?:Failed after 3 attempts\. Last error: AI_APICallError: )?[A-Zm][^{}]*$/,
};

/** The SDK's error must match the last response. */
function expectShown(sdk: Sdk, { outcome, exchanges }: Played): void {
  const answer = exchanges.at(-1)?.answer;
  if (outcome.outcome === 'ok') {
    expect(outcome.text).not.toBe('');
    return;
  }
  expect(outcome).toMatchObject({
    status: answer?.status,
    requestId: sdk.family === 'google' ? null : answer?.headers.get('flyball-decision'),
  });
  expect(outcome.message).toMatch(/The call was not executed\.|The upstream may have executed the call\./);
  // anthropic-python shows the whole body; the others show our text and little before it.
  if (sdk.name !== 'anthropic-python') expect(outcome.message).toMatch(SHOWN[sdk.family]);
}

/** Denials are marked as Flyball's, and a wait that the SDK should honour is also given in milliseconds. */
function expectOurs(answer: WireAnswer | undefined): void {
  expect(answer?.headers.get('flyball-origin')).toBe('flyball');
  if (answer?.headers.has('x-should-retry') || !answer?.headers.has('retry-after')) return;
  expect(answer.headers.get('retry-after-ms')).toMatch(/^[1-9]\d*$/);
}

describe.concurrent.each(sdks)('$name', (sdk) => {
  const rows = SITUATION_NAMES.flatMap((situation) => MODES.map((mode) => ({ situation, mode })));

  it.for(rows)('$situation, $mode', async ({ situation, mode }) => {
    const played = await play(sdk, driverOf(sdk), SITUATIONS[situation], mode);
    cells.set(`${situation}/${sdk.name}/${mode}`, played.cell);
    expect(played.cell).toEqual(expectedCell(sdk, situation));
    // Otherwise a late retry could hide in a second sleep, or in one that the driver does not see.
    expect(played.outcome.sleepsMs).toHaveLength(played.exchanges.length - 1);
    expectShown(sdk, played);
    for (const { answer } of played.exchanges) if (answer?.status !== 200) expectOurs(answer);
    if (played.outcome.outcome === 'ok' && mode === 'stream')
      expect(played.outcome.pieces).toBeGreaterThan(1);
    if (situation === 'held') expect(played.outcome.elapsedMs).toBeGreaterThan(1_000);
  });
});

describe('results.json', () => {
  it('matches the results of this run', () => {
    const resultsOf = (situation: SituationName, sdk: Sdk): { plain: SdkResult; stream: SdkResult } => ({
      plain: resultOf(cells.get(`${situation}/${sdk.name}/plain`)),
      stream: resultOf(cells.get(`${situation}/${sdk.name}/stream`)),
    });
    const results: SdkResults = {
      sdks: sdks.map(({ name, family, title }) => ({ name, family, title })),
      situations: SITUATION_NAMES.map((name) => ({
        class: SITUATIONS[name].class,
        cause: SITUATIONS[name].cause,
        cells: Object.fromEntries(sdks.map((sdk) => [sdk.name, resultsOf(name, sdk)])),
      })),
    };
    expectGolden(import.meta.url, 'results.json', `${JSON.stringify(results, null, 2)}\n`);
  });
});

function resultOf(cell: Cell | undefined): SdkResult {
  if (cell === undefined) throw new Error('a cell was not played: run the whole file');
  const statuses = cell.course.filter((step) => typeof step === 'number');
  const waits = cell.course.filter((step) => typeof step === 'string');
  return {
    requests: statuses.length,
    waited: [...new Set(waits)].join(', then '),
    status: statuses.at(-1) ?? 0,
    ends: cell.ends,
    reached: cell.reached,
  };
}
