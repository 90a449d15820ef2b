// Defines and enforces the order of the layers. Type-only imports count like any other import.

import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '..');

/**
 * For each folder, its subfolders from the bottom up. A subfolder imports only those that are listed before it.
 * Subfolders that are joined by `|` do not import each other.
 */
const LAYERS: Readonly<Record<string, string>> = {
  '.': 'core|proto|clients|examples lib web sidecar|operator cli scripts e2e bench test',
  core: `common call action address estimate history bucket denial providers policy prices suggest stops names runaways tasks key
    chain queue view budgets decide subscriptions budget-notes jobs lease adaptive approvals simulate page notices gateway`,
  lib: 'runtime wire state-file history|admin agent-env|notices|prices',
  web: 'browser|server',
  sidecar: `transport protocol identity settings upstream call state jobs tasks control steps observe front-ends relay mcp a2a start`,
  operator: `inject store etcd-member membership stops tasks prices registry clusters shards budgets jobs gateway notices approvals
    sidecars history page kube backup`,
  'operator/kube': 'api policies page certificates pods fence status admin admission',
  cli: `launcher command macos terminal machine confirm policy policy-process completion inject prices simulate suggest stops approvals
    budgets always-on history gateway local-sidecar capture naming accept-loss init import run|serve explain top page mcp control doctor
    always-on-setup kube`,
};

/** These import nothing from the rest of the repository. */
const SELF_CONTAINED = ['lib/runtime'];

/** The folders whose code is in the bundles. They import no client and no example. */
const SHIPPED = /^(?:core|lib|web|sidecar|operator|cli)\//;

const FILES = globSync(`{${LAYERS['.']?.split(/[ |]/)}}/**/*.{ts,tsx}`, {
  cwd: ROOT,
  exclude: ['**/dist', '**/fixtures', '**/node_modules'],
});

type Import = { readonly from: string; readonly to: string };

/** A static or dynamic import of a relative path, but not one in a string or a comment. */
const IMPORT = /(?:^(?:import|export|\})[^'\n]* from |^import |^[^'`/\n]*\bimport\(\s*)'(\.[^']+)'/gm;

const IMPORTS = FILES.flatMap((from) =>
  [...readFileSync(join(ROOT, from), 'utf8').matchAll(IMPORT)].map(
    ([, path = '']): Import => ({ from, to: join(dirname(from), path) }),
  ),
);

const toText = ({ from, to }: Import): string => `${from} imports ${to}`;

/** Maps an import to the two children of the files' deepest common folder. */
function betweenSiblings({ from, to }: Import): Import {
  const [fromParts, toParts] = [from.split('/'), to.split('/')];
  const depth = fromParts.findIndex((name, at) => name !== toParts[at]) + 1;
  return { from: fromParts.slice(0, depth).join('/'), to: toParts.slice(0, depth).join('/') };
}

/** The position of each listed folder among its siblings. */
const LEVELS = new Map(
  Object.entries(LAYERS).flatMap(([parent, layers]) =>
    layers
      .split(/\s+/)
      .flatMap((layer, level) => layer.split('|').map((name) => [join(parent, name), level] as const)),
  ),
);

function isForbidden(imported: Import): boolean {
  const { from, to } = imported;
  if (SELF_CONTAINED.some((folder) => from.startsWith(`${folder}/`) && !to.startsWith(`${folder}/`)))
    return true;
  if (SHIPPED.test(from) && /^(?:clients|examples)\//.test(to)) return true;
  const siblings = betweenSiblings(imported);
  const [fromLevel, toLevel] = [LEVELS.get(siblings.from), LEVELS.get(siblings.to)];
  return fromLevel !== undefined && toLevel !== undefined && toLevel >= fromLevel;
}

/** Finds imports in cycles by repeatedly pruning nodes with no incoming or no outgoing imports. */
function inCycles(imports: readonly Import[]): readonly Import[] {
  const importers = new Set(imports.map(({ from }) => from));
  const imported = new Set(imports.map(({ to }) => to));
  const kept = imports.filter(({ from, to }) => imported.has(from) && importers.has(to));
  return kept.length === imports.length ? kept : inCycles(kept);
}

it.each(Object.keys(LAYERS))('LAYERS lists exactly the folders with code in %s', (parent) => {
  const withCode = globSync('*/**/*.{ts,tsx}', {
    cwd: join(ROOT, parent),
    exclude: ['dist', 'node_modules'],
  }).map((file) => join(parent, file.slice(0, file.indexOf('/'))));
  const listed = [...LEVELS.keys()].filter((folder) => dirname(folder) === parent);
  expect(new Set(listed)).toEqual(new Set(withCode));
});

it('a folder imports only the layers below it', () => {
  expect(IMPORTS.length).toBeGreaterThan(FILES.length);
  expect(IMPORTS.filter(isForbidden).map(toText), 'see LAYERS in test/layers.test.ts').toEqual([]);
});

it.each([
  ['core/call/call.ts', 'lib/runtime/clock.ts'],
  ['core/call/call.ts', 'proto/gen/flyball/v1/call_pb.ts'],
  ['core/lease/owner/free-units.ts', 'core/page/page-api.ts'],
  ['lib/runtime/clock.ts', 'core/common/hash-string.ts'],
  ['lib/wire/channel.ts', 'sidecar/start/sidecar.ts'],
  ['sidecar/call/admission.ts', 'sidecar/steps/steps.ts'],
  ['sidecar/call/admission.ts', 'cli/policy/check.ts'],
  ['sidecar/call/admission.ts', 'operator/store/store.ts'],
  ['operator/store/store.ts', 'sidecar/start/sidecar.ts'],
  ['cli/run/run.ts', 'cli/serve/serve.ts'],
  ['cli/local-sidecar/environment.ts', 'cli/serve/serve.ts'],
  ['cli/main.ts', 'examples/provider/main.ts'],
  ['clients/typescript/src/index.ts', 'core/common/hash-string.ts'],
])('%s may not import %s', (from, to) => {
  expect(isForbidden({ from, to })).toBe(true);
});

it('there are no import cycles between files', () => {
  expect(inCycles(IMPORTS).map(toText)).toEqual([]);
});

it('there are no import cycles between shipped folders', () => {
  const shipped = IMPORTS.filter(({ from }) => SHIPPED.test(from));
  expect(inCycles(shipped.map(betweenSiblings)).map(toText)).toEqual([]);
});
