// The verdict of `make demo-kubernetes`, and the pages that it shares its steps with. e2e/demo.test.ts runs it.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { toKindConfig } from '../../e2e/cluster/kind/config.ts';
import { ALLOWED, findFailures } from '../../e2e/demo/verdict.ts';
import { readCommands, readSection, scriptOf } from '../../e2e/manual.ts';

const TUTORIAL = 'docs/start/kubernetes.md';

const readExample = (name: string) =>
  readFileSync(new URL(`../../examples/kubernetes/${name}`, import.meta.url), 'utf8');

function pod(name: string, seconds: number[], denials = ['429']) {
  return { name, denials, passed: seconds.map((at) => ({ sentMs: at * 1_000, arrivedMs: at * 1_000 })) };
}

it.each([
  ['the pods use exactly the limit', [pod('a', [0, 0, 2]), pod('b', [0, 1])], []],
  [
    'each pod has the limit to itself',
    [pod('a', [0, 1, 2]), pod('b', [0, 1, 2])],
    ['the limit did not hold (calls above it: 1)'],
  ],
  ['a pod is starved', [pod('a', [0]), pod('b', [])], ['no call of b passed']],
  ['a pod is never denied', [pod('a', [0], [])], ['a got no 429']],
])('the verdict when %s', (_, pods, failures) => {
  expect(findFailures({ elapsedMs: 20_000, pods })).toEqual(failures);
});

it("the verdict uses the example's limit", () => {
  expect(parse(readExample('policy.yaml')).spec.limits[0].rates).toEqual([
    { limit: ALLOWED.perSecond * 60, window: '1m', burst: ALLOWED.burst },
  ]);
});

it('the tutorial quotes the example files', () => {
  expect(readSection(`${TUTORIAL}#step-3-apply-a-policy`, 'yaml')).toEqual([readExample('policy.yaml')]);
  expect(readExample('agents.yaml')).toContain(
    readSection(`${TUTORIAL}#step-2-annotate-the-agents`, 'yaml')[0],
  );
});

it('the tutorial reaches a denial in at most eight commands, which include those of the README', () => {
  const commands = [...readCommands(TUTORIAL).values()].flat().join('').split('\n').slice(0, 8);
  expect(commands).toContainEqual(expect.stringMatching(/^kubectl logs /));
  const inReadme = scriptOf('README.md#on-kubernetes').match(/^(?:helm|kubectl) .*/gm) ?? [];
  expect(inReadme).toHaveLength(3);
  expect(commands).toEqual(expect.arrayContaining(inReadme));
});

it("the tutorial creates a cluster of the demo's version", () => {
  expect(scriptOf(`${TUTORIAL}#create-a-cluster`)).toContain(JSON.parse(toKindConfig({})).nodes[0].image);
});

it('the tutorial loads the images into the cluster that it creates', () => {
  const name = /--name (\S+)/.exec(scriptOf('docs/start/kubernetes.md#create-a-cluster'))?.[1];
  expect(scriptOf(`${TUTORIAL}#build-the-images`)).toBe(`make image LOAD=kind:${name}\n`);
});
