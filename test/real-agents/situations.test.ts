import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { SeenClient } from '../../scripts/reference/clients.ts';
import { CAPTURED_PACKAGES, TOOL_PACKAGES } from './packages.ts';
import { captureSituationsOf, RUNTIME_ROWS, toolSituationsOf } from './situations.ts';

it.each([
  ['capture', CAPTURED_PACKAGES.map((client) => [client.name, captureSituationsOf(client)])],
  ['tools', TOOL_PACKAGES.map((client) => [client.name, toolSituationsOf(client)])],
])("the manual's %s table shows exactly the trials that run", (table, expected) => {
  const rows: SeenClient[] = JSON.parse(
    readFileSync(new URL(`${table}/results.json`, import.meta.url), 'utf8'),
  );
  expect(rows.map(({ name, cells }) => [name, Object.keys(cells)])).toEqual(expected);
});

it('each runtime has a row in the capture table', () => {
  expect(CAPTURED_PACKAGES.map(({ name }) => name)).toEqual(
    expect.arrayContaining(Object.values(RUNTIME_ROWS)),
  );
});
