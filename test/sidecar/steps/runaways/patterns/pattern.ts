// Types and seeded noise for the model-written, model-labelled patterns. Turns run from 0 to 59.
export type PatternCall = { tool: string; args: object; result: string; isError?: boolean };
export type PatternTurn = { says?: string; calls?: PatternCall[]; user?: string };

export function int(n: number, max: number, salt = 0): number {
  let x = Math.imul(n + 1, 0x9e3779b1) ^ Math.imul(salt + 7, 0x85ebca6b);
  x = Math.imul(x ^ (x >>> 16), 0x7feb352d);
  x = Math.imul(x ^ (x >>> 15), 0x846ca68b);
  return ((x ^ (x >>> 16)) >>> 0) % max;
}
export const seq = <T>(k: number, f: (i: number) => T): T[] => Array.from({ length: k }, (_, i) => f(i));
export const lines = (k: number, f: (i: number) => string) => seq(k, f).join('\n');
export const pick = <T>(n: number, xs: T[]): T => xs[n % xs.length] as T;
export const hex = (n: number, k = 12) => seq(k, (i) => int(n, 16, i).toString(16)).join('');
export const token = (n: number, k = 14) =>
  seq(k, (i) => 'abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ0123456789'[int(n, 59, i)]).join('');
export const uuid = (n: number) => hex(n, 30).replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-a$4-');
export const epoch = (n: number) => 1741770000000 + n * 31000 + int(n, 9000);
export const time = (n: number) => new Date(epoch(n)).toISOString();
export const day = (n: number) => new Date(1735689600000 + n * 86400000).toISOString().slice(0, 10);
export const secs = (n: number) => (0.4 + int(n, 400, 3) / 100).toFixed(2);
export const json = (x: unknown) => JSON.stringify(x, null, 2);

const NOUNS = `account address alert archive asset audit badge banner basket billing booking budget calendar
campaign catalog channel checkout comment contact contract coupon credit dashboard delivery device discount
draft event export feedback folder gallery history inbox inventory invoice journal ledger license locale
member message metric payment payout permission policy profile quota receipt refund report review schedule
session shipment supplier survey voucher webhook`.split(/\s+/);
/** Distinct for n = 0..59. */
export const noun = (n: number) => pick(n, NOUNS);
export const title = (n: number) => noun(n).charAt(0).toUpperCase() + noun(n).slice(1);
export const prose = (n: number, k: number) =>
  seq(k, (i) => {
    const w = (s: number) => noun(int(n * 101 + i, 60, s));
    return pick(int(n, 4, i), [
      `Each ${w(1)} record is linked to one ${w(2)} and kept until it expires.`,
      `Changes to the ${w(1)} service require approval from the ${w(2)} team.`,
      `If the ${w(1)} is missing, the ${w(2)} job uses the last known ${w(3)}.`,
      `The ${w(1)} owner must reconcile ${w(2)} totals before the ${w(3)} closes.`,
    ]);
  }).join(' ');

export const call = (
  tool: string,
  args: object,
  result: string | object,
  isError?: boolean,
): PatternCall => ({
  tool,
  args,
  result: typeof result === 'string' ? result : json(result),
  ...(isError && { isError }),
});
export const sh = (command: string, result: string, isError?: boolean) =>
  call('bash', { command }, result, isError);
export const edit = (file_path: string, old_string: string, new_string: string) =>
  call('Edit', { file_path, old_string, new_string }, `The file ${file_path} has been updated successfully.`);
export const turn = (...calls: PatternCall[]): PatternTurn => ({ calls });
export const say = (says: string, ...calls: PatternCall[]): PatternTurn => ({ says, calls });
