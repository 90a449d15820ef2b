// Real toolchains behave under `flyball run` as they do alone.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { sample } from '../../sample.ts';
import { CHILDREN } from './children.ts';
import { QUICK_TOOLCHAINS } from './toolchains.ts';

const NAMESPACE = join(import.meta.dirname, '../../cli/capture/namespace.ts');

const PROGRAMS = [...QUICK_TOOLCHAINS, ...CHILDREN];

/** The hooks of Node, of Python, of both in a child process, and the proxy for other runtimes. */
const IN_CI = [
  'npm',
  'an agent from pipx',
  'Python that replaces both variables',
  'Java',
  'curl as a child of node --test',
];

it.each(sample(PROGRAMS, ({ name }) => IN_CI.includes(name)))(
  '$name behaves the same under Flyball, apart from the allowed differences',
  async ({ name }) => {
    const inside = [process.execPath, join(import.meta.dirname, 'main.ts'), name];
    const { stdout } = await promisify(execFile)(process.execPath, [NAMESPACE, ...inside]);
    expect(JSON.parse(stdout)).toEqual([]);
  },
);
