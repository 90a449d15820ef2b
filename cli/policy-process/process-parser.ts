// Parses policy files in a short-lived child process. In the sidecar itself, the parser's libraries would stay in
// memory, and parsing would block calls.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { PolicyAge } from '../../core/policy/parse.ts';
import { inSteps } from '../../lib/runtime/in-steps.ts';
import { pinBuild } from '../launcher/build-id.ts';
import type { PolicyParser } from '../policy/parsed-files.ts';
import { parseInThisProcess } from '../policy/policy-directory.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';
import { readParseReply } from './parse-reply.ts';

/** The input of the child process. */
export type ParseRequest = { readonly groups: readonly (readonly PolicyFile[])[]; readonly age: PolicyAge };

/** The bundled main.ts of this folder. */
const PROGRAM = join(import.meta.dirname, 'policy-process.js');

/** Timeout after which the child process is considered stalled. */
const MAX_PARSING_MS = 60_000;

/**
 * Creates a parser that runs in a child process. If the child cannot start, is killed or stalls, all later parsing
 * happens in this process.
 */
export function createProcessParser(): PolicyParser {
  const isSameBuild = pinBuild(import.meta.dirname);
  let hasFailed = false;
  return async (groups, age) => {
    if (hasFailed) return parseInThisProcess(groups, age);
    try {
      const reply = await parseInChild({ groups, age });
      // Use the reply only if the build is unchanged. After an upgrade, the child may return policies in a different
      // format.
      if (isSameBuild()) return await inSteps(readParseReply(reply));
    } catch {
      hasFailed = true;
    }
    return parseInThisProcess(groups, age);
  };
}

function parseInChild(request: ParseRequest): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const options = {
      // Do not pass the user's API keys or NODE_OPTIONS to the child.
      ...({ env: {}, encoding: 'buffer', maxBuffer: Number.POSITIVE_INFINITY } as const),
      ...({ timeout: MAX_PARSING_MS, killSignal: 'SIGKILL' } as const),
    };
    const { stdin } = execFile(process.execPath, [PROGRAM], options, (error, output) =>
      error === null ? resolve(output) : reject(error),
    );
    stdin?.on('error', reject).end(JSON.stringify(request));
  });
}
