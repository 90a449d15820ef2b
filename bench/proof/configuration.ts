// Fills in the gateways' configuration templates, in which `$NAME` stands for a port or the budget.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** Writes `source`, a path below bench/proof, to `target` with the values filled in. Returns `target`. */
export function writeConfiguration(
  source: string,
  target: string,
  values: Readonly<Record<string, string | number>>,
): string {
  const text = readFileSync(new URL(source, import.meta.url), 'utf8').replaceAll(
    /\$([A-Z_]+)/g,
    (_, name) => {
      const value = values[name];
      if (value === undefined) throw new Error(`${source}: no value for $${name}`);
      return String(value);
    },
  );
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, text);
  return target;
}
