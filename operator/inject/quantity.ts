// Parses and formats Kubernetes quantities.

import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';

/** The resources that a sidecar requests. Amounts are whole numbers: millicores and bytes. */
export const COMPUTE_RESOURCES = ['cpu', 'memory'] as const;
export type ComputeResource = (typeof COMPUTE_RESOURCES)[number];

/** Quantities by resource name. In a manifest that the API server has not normalized, a value may be a number. */
export type Quantities = Readonly<Record<string, string | number>>;

const SETTING = /^\d+(?:\.\d+)?(?:m|k|[MGT]|[KMGT]i)?$/;
const QUANTITY = /^\+?(\d+\.?\d*|\.\d+)(?:[eE]([+-]?\d+)|([KMGTPE])i|([numkMGTPE]))?$/;

/** The exponent of each decimal suffix. */
const DECIMAL: Readonly<Record<string, number>> = {
  n: -9,
  u: -6,
  m: -3,
  k: 3,
  M: 6,
  G: 9,
  T: 12,
  P: 15,
  E: 18,
};

export const MIB = 2 ** 20;

/** Parses a quantity setting. With an invalid quantity, no injected pod could be created. */
export function quantity(): SettingParser<string> {
  const hint = 'a Kubernetes quantity, such as 50m or 256Mi';
  return {
    form: 'QUANTITY',
    hint,
    secret: false,
    parse: (text) =>
      SETTING.test(text) ? { kind: 'valid', value: text } : { kind: 'invalid', problem: `must be ${hint}` },
  };
}

/**
 * Parses a quantity into millicores or bytes, rounded up as Kubernetes does. Returns undefined for an invalid quantity.
 */
export function readAmount(resource: ComputeResource, text: string | number | undefined): number | undefined {
  const thousandths = resource === 'cpu' ? 3 : 0;
  const [, digits, exponent, binary, decimal = ''] = QUANTITY.exec(String(text)) ?? [];
  if (digits === undefined) return undefined;
  // Scale in string form to avoid floating-point rounding errors.
  const amount = Number(`${digits}e${Number(exponent ?? DECIMAL[decimal] ?? 0) + thousandths}`);
  const whole = Math.ceil(amount * 1_024 ** (binary === undefined ? 0 : 'KMGTPE'.indexOf(binary) + 1));
  return Number.isFinite(whole) ? whole : undefined;
}

/** Formats millicores or bytes in the largest common unit that represents them exactly. */
export function writeAmount(resource: ComputeResource, amount: number): string {
  if (resource === 'cpu') return amount % 1_000 === 0 ? String(amount / 1_000) : `${amount}m`;
  const units = [['Gi', 1_024 * MIB] as const, ['Mi', MIB] as const, ['Ki', 1_024] as const];
  const [suffix, bytes] = units.find(([, each]) => amount > 0 && amount % each === 0) ?? ['', 1];
  return `${amount / bytes}${suffix}`;
}
