// Policy files are parsed by a process that ends: the libraries for it would stay in a sidecar's memory, and calls would wait meanwhile.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { deserialize } from 'node:v8';
import type { PolicyAge } from '../../core/policy/parse.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import { type PolicyParser, parseInThisProcess } from '../policy-directory.ts';
import type { PolicyFile } from '../policy-yaml.ts';

/** What the process is asked. */
export type ParseWish = { readonly files: readonly PolicyFile[]; readonly age: PolicyAge };

/** main.ts of this folder, as seen from the bundle. */
const PROGRAM = join(import.meta.dirname, 'policy-process.js');

/** Where no process can be started, or it is killed, this one does the work. */
export const parseInOwnProcess: PolicyParser = (files, age) =>
  ask({ files, age }).catch(() => parseInThisProcess(files, age));

async function ask(wish: ParseWish): Promise<PolicyLoad> {
  const answer = await new Promise<Buffer>((resolve, reject) => {
    // It gets no key, and no NODE_OPTIONS of the user.
    const options = { env: {}, encoding: 'buffer', maxBuffer: Number.POSITIVE_INFINITY } as const;
    const { stdin } = execFile(process.execPath, [PROGRAM], options, (error, output) =>
      error === null ? resolve(output) : reject(error),
    );
    stdin?.on('error', reject).end(JSON.stringify(wish));
  });
  return deserialize(answer) as PolicyLoad;
}
