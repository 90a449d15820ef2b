// Reads the reports from the Node and Python hooks. Each report is encoded in the name of an empty file, with `/`
// replaced by `+`. The file is created synchronously, so the report survives any kind of exit, and the agent needs no
// socket, timer or thread.

import { readdirSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';

export type HookReport =
  /** `connect HOST PORT`: a connection that was not captured. */
  | { readonly kind: 'connect'; readonly host: string; readonly port: number }
  /** `resolved HOST PORT`: a TLS connection to a captured host that escaped, because it was made to an IP address. */
  | { readonly kind: 'resolved'; readonly host: string; readonly port: number }
  /** `address PID ADDRESS`: the process has resolved a reported host to this IP address. */
  | { readonly kind: 'address'; readonly pid: string; readonly address: string }
  /** `post URL`: a request that was not captured, and whose path looks like a model call. */
  | { readonly kind: 'post'; readonly url: URL };

/** Returns the valid reports in the folder, and removes all of them. Never throws. */
export function consumeHookReports(folder: string): readonly HookReport[] {
  // The command, or a sweep of the temporary directory, may remove the folder at any time.
  const names = attempt(() => readdirSync(folder)) ?? [];
  for (const name of names) attempt(() => unlinkSync(join(folder, name)));
  return names.flatMap((name) => parseReport(name) ?? []);
}

function parseReport(name: string): HookReport | undefined {
  const [kind, first = '', second = ''] = name.replaceAll('+', '/').split(' ');
  if (kind === 'connect' || kind === 'resolved')
    return { kind, host: first, port: Number.parseInt(second, 10) };
  if (kind === 'address') return { kind, pid: first, address: second };
  const url = kind === 'post' && /^https?:/.test(first) ? URL.parse(first) : null;
  return url === null ? undefined : { kind: 'post', url };
}
