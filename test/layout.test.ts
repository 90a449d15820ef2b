// The layout within each part of the source. Imports of types count like any other.

import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '..');
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

const SOURCES = globSync('{core,lib,web,sidecar,operator,cli}/**/*.{ts,tsx}', {
  cwd: ROOT,
});

/** An import between two files or folders that lie side by side in `folder`. */
type Arrow = { readonly folder: string; readonly from: string; readonly to: string; readonly text: string };

const ARROWS = SOURCES.flatMap((file) =>
  [...read(file).matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(([, path = '']): Arrow => {
    const imported = join(dirname(file), path);
    const [from, to] = [file.split('/'), imported.split('/')];
    const depth = from.findIndex((name, at) => name !== to[at]);
    const folder = from.slice(0, depth).join('/');
    return { folder, from: from[depth] ?? '', to: to[depth] ?? '', text: `${file} imports ${imported}` };
  }),
);

/** The arrows that remain when those from and to dead ends are taken away, again and again. */
function inCircles(arrows: readonly Arrow[]): readonly Arrow[] {
  const starts = new Set(arrows.map(({ folder, from }) => join(folder, from)));
  const ends = new Set(arrows.map(({ folder, to }) => join(folder, to)));
  const kept = arrows.filter(
    ({ folder, from, to }) => ends.has(join(folder, from)) && starts.has(join(folder, to)),
  );
  return kept.length === arrows.length ? kept : inCircles(kept);
}

it('no files and no folders import each other in a circle', () => {
  expect(ARROWS.length).toBeGreaterThan(SOURCES.length);
  expect(inCircles(ARROWS).map(({ text }) => text)).toEqual([]);
});

it('the proxy, the life of a call and the upstreams name no tool protocol', () => {
  const neutral = SOURCES.filter((file) => /^sidecar\/(?:front-ends\/http|call|upstream)\//.test(file));
  expect(neutral).toContain('sidecar/front-ends/http/exchange.ts');
  expect(neutral.filter((file) => /mcp|a2a/i.test(file + read(file)))).toEqual([]);
});

it('the name of an exported type or class has one meaning', () => {
  const exported = SOURCES.flatMap((file) =>
    [...read(file).matchAll(/^export (?:abstract )?(?:type|interface|class) (\w+)/gm)].map(([, name]) => ({
      name,
      file,
    })),
  );
  const repeated = [...Map.groupBy(exported, ({ name }) => name).values()].filter((same) => same.length > 1);
  expect(repeated.flat()).toEqual([]);
});

// V8 allocates such a function in the old generation, where it keeps its call's body until a full collection.
it('no object that lives for one call assigns a function literal to a field', () => {
  const perCall = /^sidecar\/(?:protocol|steps\/model-tools|front-ends\/http)\/(?!http-proxy\.ts)/;
  const files = SOURCES.filter((file) => perCall.test(file));
  expect(files).toContain('sidecar/front-ends/http/exchange.ts');
  expect(files.filter((file) => /\.#?\w+ = \([^()]*\)(?:: \w+)? =>/.test(read(file)))).toEqual([]);
});
