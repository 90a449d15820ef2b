// `make clients TABLE=planted` also runs Gemini CLI and OpenClaw.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const NAMESPACE = join(import.meta.dirname, '../../cli/capture/namespace.ts');
const TRIAL = join(import.meta.dirname, 'main.ts');

it.each(['Claude Code', 'Codex'])(
  'of the addresses that the real %s reads, only those that the user typed are known',
  async (name) => {
    const { stdout } = await promisify(execFile)(process.execPath, [
      NAMESPACE,
      process.execPath,
      TRIAL,
      name,
    ]);
    expect(JSON.parse(stdout)).toEqual([]);
  },
  300_000,
);
