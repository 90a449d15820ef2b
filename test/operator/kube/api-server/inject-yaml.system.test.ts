// Checks that Flyball parses YAML as kubectl does, and that `flyball inject` does not change how kubectl parses the
// fields that it passes through.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { injectYaml } from '../../../../cli/inject/inject-yaml.ts';
import { itemsOf } from '../../../../cli/policy/resource-list.ts';
import { readDocuments } from '../../../../cli/policy/yaml-document.ts';
import { examineDocument } from '../../../../cli/policy/yaml-finding.ts';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { injectSidecar } from '../../../../operator/inject/injection.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { injectionSettings, PLACE } from '../../inject/settings.ts';
import { findPrograms } from './api-server.ts';

/** YAML values in flow style, each self-contained. */
const WORDS = [
  ...['0400', '0o400', '0O17', '-0400', '00', '08', '0_7', '0777777777777777777777777'],
  ...['0x3E8', '0X1f', '-0x1', '0x', '0b11', '0b2', '1_00', '1_', '_1', '+12', '-0'],
  ...['9007199254740993', '-9223372036854775808', '18446744073709551616'],
  ...['1.10', '.5', '5.', '1.e3', '1e3', '1E+21', '1e-7', '1_0.5', '09.5', '1e', '1:30', '2001-12-14'],
  ...['y', 'Y', 'n', 'N', 'yes', 'No', 'on', 'OFF', 'oN', 'true', 'tRue', '~', 'null', 'Null', 'nUll', '='],
  ...['22:22', '2001-12-14T21:59:43.10Z', '1e999', '0xFFFFFFFFFFFFFFFFFF', '-.nan', '0o8', '0x1p4', '<<'],
  ...['0_x1', '-_1', '+_.5', '._5', '.5_0', '1e_3', '1_e3', '010.5', '10.000', '-9223372036854775809'],
  ...['!!str 0400', '!!int "0400"', '!!bool "yes"', '!!float 1', '!!binary aGk='],
  ...['"0400"', "'yes'", '"\\x7f \\N\\_\\L\\P"', '"a\\\n    b"', "'a\n\n    b'", 'a\n    b', ''],
];

const BLOCKS = ['|\n    0400\n', '>-\n    a\n     b\n\n     \n    c\n', '|+\n    a\n\n'];

const MERGES = [
  ...['{<<: *one, a: 2}', '{a: 2, <<: *one}', '{<<: [{a: 3}, *one]}', '{<<: *one, <<: {b: 4}}'],
  ...['{"<<": *one}', '{<<: {<<: *one, c: 5}}'],
];

const POD = 'apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: agent}]}\n';

describe('kubectl', () => {
  let folder: Folder;
  beforeAll(() => {
    folder = createFolder();
  });
  afterAll(() => folder.remove());

  /** The resource `all` of a list, as kubectl would send it. */
  function read(text: string): unknown {
    folder.write('list.yaml', text);
    const words = ['annotate', '--local', '-f', folder.pathOf('list.yaml'), '-o', 'json', 'a=b'];
    const stream = execFileSync(join(findPrograms(), 'kubectl'), words, { encoding: 'utf8' });
    return JSON.parse(stream.slice(stream.lastIndexOf('\n{'))).all;
  }

  const listOf = (all: string): string =>
    `apiVersion: v1\nkind: List\nitems:\n- ${POD.trimEnd().replaceAll('\n', '\n  ')}\n- apiVersion: example.com/v1\n  kind: All\n  metadata: {name: all}\n${all}`;

  const words = (list: readonly string[]): string =>
    `  all:\n${list.map((word) => `  - [${word}]\n`).join('')}`;
  const CASES = [
    ['keys', `  all: {${['0400', 'yes', '1.10', '"no"'].map((word) => `${word}: 1`).join()}}\n`],
    ['blocks of text', `  all:\n${BLOCKS.map((block) => `  - ${block}`).join('')}`],
    ['what stands there twice', '  one: &one [0400, yes, 9007199254740993, 1.10]\n  all: [*one, *one]\n'],
    ['merge keys', `  one: &one {a: 1, b: 1}\n  all: [${MERGES.join()}]\n`],
    ['the line end CR', '  all:\r  - a # b\r  - |\r    c\r    d\r'],
  ];

  // A policy may not have the tag !!binary.
  it.each([['words', words(WORDS.filter((word) => !word.includes('binary')))], ...CASES])(
    'parses %s the same way as Flyball',
    (_what, all) => {
      const [list] = readDocuments(listOf(all)).map(examineDocument);
      const ours = mapOf(itemsOf(list?.data)?.[1]).all;
      expect(JSON.parse(JSON.stringify(ours))).toEqual(read(listOf(all)));
    },
  );

  it('parses a JSON stream after injection', () => {
    const pod = (name: string): string =>
      `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"${name}"},"spec":{"activeDeadlineSeconds":9007199254740993,"containers":[{"name":"agent"}]}}`;
    const injected = injectYaml(`${pod('a')}${pod('b')}\n`, (found) =>
      injectSidecar(found.pod, PLACE, injectionSettings()),
    );
    const input = injected.kind === 'read' ? injected.text : '';
    expect(input.match(/^ {2}"kind": "Pod",$/gm)).toHaveLength(2);
    const words = ['annotate', '--local', '-f', '-', '-o', 'json', 'a=b'];
    const sent = execFileSync(join(findPrograms(), 'kubectl'), words, { input, encoding: 'utf8' });
    expect(sent.match(/9007199254740993|"FLYBALL_CONTROL"/g)).toHaveLength(4);
  });

  it.each([['words', words(WORDS)], ...CASES])(
    'parses %s identically before and after injection',
    (_what, all) => {
      const before = listOf(all);
      const injected = injectYaml(before, ({ pod }) => injectSidecar(pod, PLACE, injectionSettings()));
      const after = injected.kind === 'read' ? injected.text : injected.problems.join('\n');
      expect(after).toContain('FLYBALL_CONTROL');
      expect(read(after)).toEqual(read(before));
    },
  );
});
