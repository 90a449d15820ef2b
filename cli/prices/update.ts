// `flyball prices update [FILE|URL]`: saves new list prices to the state folder.

import type { PriceChange } from '../../core/prices/list/draft.ts';
import { PRICE_SETTINGS, PUBLISHED_PRICES_URL } from '../../lib/prices/price-settings.ts';
import { type TakenPrices, takePrices } from '../../lib/prices/take-prices.ts';
import { egressFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { FullDisk, isOutOfSpace } from '../../lib/state-file/full-disk.ts';
import { readSavedPrices, savedPricesFile, savePrices } from '../../sidecar/protocol/meter/saved-prices.ts';
import { readUpstreamCas } from '../../sidecar/upstream/upstream-table.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { checkHasState } from '../command/state-folder.ts';
import { toJsonText } from '../terminal/json.ts';
import { priceFolders } from './price-book.ts';

type UpdateSettings = {
  readonly state: string | undefined;
  readonly pricesUrl: URL | undefined;
  readonly upstreamCa: string | undefined;
  readonly json: boolean;
};

const HEADINGS: Readonly<Record<PriceChange['kind'], string>> = {
  changed: 'Changed, in USD for a million tokens of input / output',
  added: 'New',
  refused: 'Not taken, so these keep the price that they had',
};

/** Maximum lines per heading. `--json` prints everything. */
const MAX_LINES = 40;

/**
 * Saves new list prices, and resolves to the exit code.
 *
 * @throws Problem if there is no folder to save them in.
 */
export async function updatePrices(
  word: string | undefined,
  settings: UpdateSettings,
  terminal: Terminal,
): Promise<number> {
  checkHasState(settings.state, 'leave it out');
  const { env } = terminal;
  const folders = priceFolders(settings.state, env);
  const [folder] = folders;
  if (folder === undefined)
    throw new Problem('INVALID', 'there is no state folder: set HOME, or give --state DIR');
  const from = word === undefined ? (settings.pricesUrl ?? new URL(PUBLISHED_PRICES_URL)) : toSource(word);
  const saved = await readSavedPrices(folders, () => undefined);
  const egress = { ...egressFromEnv(env), cas: readUpstreamCas(settings) };
  let taken: TakenPrices;
  try {
    taken = await takePrices(from, saved, { wallMs: Date.now(), egress });
  } catch (error) {
    const { code, message } = toProblem(error);
    const fix =
      code === 'INVALID'
        ? 'give a current data.json of genai-prices; prices of your own go into --prices FILE'
        : 'check the name, or download the file elsewhere and give it as FILE';
    terminal.err(`flyball prices: ${message}. Nothing was changed: ${fix}\n`);
    return EXIT.problems;
  }
  const { update, changes } = taken;
  const file = savedPricesFile(folder);
  await savePrices(folder, update).catch((error: unknown) => {
    if (isOutOfSpace(error)) throw new FullDisk(file, error);
    throw new Problem(
      'UNAVAILABLE',
      `${file} cannot be written, so nothing was changed: give another --state DIR`,
      error,
    );
  });
  if (settings.json) terminal.out(toJsonText({ date: update.date, file, changes }));
  else
    terminal.out(
      `${describeChanges(changes)}Saved in ${file}. Running sidecars use these prices within seconds. Delete it for the built-in prices.\n`,
    );
  return EXIT.ok;
}

function toSource(word: string): URL | string {
  if (!/^https?:\/\//i.test(word)) return word;
  const parsed = PRICE_SETTINGS.pricesUrl.parser.parse(word);
  if (parsed.kind === 'invalid') throw new Problem('INVALID', `the source of the prices ${parsed.problem}`);
  return parsed.value;
}

function describeChanges(changes: readonly PriceChange[]): string {
  if (changes.length === 0) return 'No price has changed.\n';
  const sections = Object.entries(HEADINGS).map(([kind, heading]) => {
    const lines = changes
      .filter((change) => change.kind === kind)
      .map(({ model, detail }) => `  ${model}: ${detail}\n`);
    const more = lines.length > MAX_LINES ? `  and ${lines.length - MAX_LINES} more\n` : '';
    return lines.length === 0 ? '' : `${heading}:\n${lines.slice(0, MAX_LINES).join('')}${more}\n`;
  });
  return sections.join('');
}
