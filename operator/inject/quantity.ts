// An amount as Kubernetes writes it.

import type { SettingParser } from '../../runtime/setting-parsers.ts';

const QUANTITY = /^(\d+(?:\.\d+)?)(m|k|[MGT]|[KMGT]i)?$/;

const FACTORS: Readonly<Record<string, number>> = {
  ...{ m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12 },
  ...{ Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40 },
};

/** With an amount that Kubernetes does not know, no pod could be created. */
export function quantity(): SettingParser<string> {
  const hint = 'an amount of Kubernetes, such as 50m or 256Mi';
  return {
    form: 'QUANTITY',
    hint,
    secret: false,
    parse: (text) =>
      QUANTITY.test(text)
        ? { kind: 'valid', value: text }
        : { kind: 'invalid', problem: `is not an amount; write ${hint}` },
  };
}

/** The smaller of two amounts that `quantity` took, as it was written. */
export function smaller(one: string, other: string): string {
  return toNumber(other) < toNumber(one) ? other : one;
}

/** In cores, bytes or pieces; NaN where it is no amount. */
export function toNumber(text: string): number {
  const [, amount, suffix = ''] = QUANTITY.exec(text) ?? [];
  return Number(amount) * (FACTORS[suffix] ?? 1);
}
