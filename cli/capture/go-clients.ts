// Recognizes the Go programs on macOS that would reject the sidecar's certificate. Before 1.27, Go follows HTTPS_PROXY
// there, but trusts only the keychain.

import { LSOF_OPTIONS, outputOf } from '../../lib/runtime/system-tool.ts';
import { runtimeOf } from './command-runtime.ts';

/** Whether the program that connects from this local port ignores SSL_CERT_FILE. False if it cannot be found. */
export async function isOldGoClient(port: number): Promise<boolean> {
  const file = await findClientProgram(port).catch(() => undefined);
  return file !== undefined && runtimeOf([file], {}) === 'builtin-roots';
}

async function findClientProgram(port: number): Promise<string | undefined> {
  const sockets = await outputOf('lsof', [LSOF_OPTIONS, '-b', `-iTCP:${port}`, '-Fpn']);
  const pid = sockets
    .split(/^p/m)
    .find((fields) => fields.includes(`\nn127.0.0.1:${port}->`))
    ?.split('\n', 1)[0];
  // The executable is the first of a process's text files.
  return pid && /^n(.+)/m.exec(await outputOf('lsof', [LSOF_OPTIONS, '-p', pid, '-dtxt', '-Fn']))?.[1];
}
