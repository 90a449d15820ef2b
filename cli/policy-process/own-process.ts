// Policy files are parsed by a process that ends: the libraries for it would stay in a sidecar's memory, and calls would wait meanwhile.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { deserialize } from 'node:v8';
import type { PolicyAge } from '../../core/policy/parse.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import { pinBuild } from '../launcher/build-id.ts';
import { type PolicyParser, parseInThisProcess } from '../policy/policy-directory.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';

/** What the process is asked. */
export type ParseWish = { readonly files: readonly PolicyFile[]; readonly age: PolicyAge };

/** main.ts of this folder, as seen from the bundle. */
const PROGRAM = join(import.meta.dirname, 'policy-process.js');

/** A process that takes longer has stalled. */
const MAX_PARSING_MS = 60_000;

/** Where no process can be started, or it is killed or stalls, this one does the work from then on. */
export function createProcessParser(): PolicyParser {
  const isSameBuild = pinBuild(import.meta.dirname);
  let hasFailed = false;
  return async (files, age) => {
    if (hasFailed) return parseInThisProcess(files, age);
    try {
      const load = await ask({ files, age });
      // Another version may make policies of another shape.
      if (isSameBuild()) return load;
    } catch {
      hasFailed = true;
    }
    return parseInThisProcess(files, age);
  };
}

async function ask(wish: ParseWish): Promise<PolicyLoad> {
  const answer = await new Promise<Buffer>((resolve, reject) => {
    const options = {
      // It gets no key, and no NODE_OPTIONS of the user.
      ...({ env: {}, encoding: 'buffer', maxBuffer: Number.POSITIVE_INFINITY } as const),
      ...({ timeout: MAX_PARSING_MS, killSignal: 'SIGKILL' } as const),
    };
    const { stdin } = execFile(process.execPath, [PROGRAM], options, (error, output) =>
      error === null ? resolve(output) : reject(error),
    );
    stdin?.on('error', reject).end(JSON.stringify(wish));
  });
  return deserialize(answer) as PolicyLoad;
}
