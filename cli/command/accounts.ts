// The other accounts that a process on a shared machine trusts.

import { readFileSync } from 'node:fs';
import { attempt } from '../../core/common/attempt.ts';
import { findServerAccount } from '../../lib/admin/view-client.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';
import { type Accounts, OWNER_ONLY } from '../../lib/runtime/sockets/local-peer.ts';
import { readProcStat } from './proc-stat.ts';

const HINT = 'any, or numeric user ids separated by commas, as printed by id -u NAME';

const parse: SettingParser<Accounts>['parse'] = (text) => {
  if (text === 'any') return { kind: 'valid', value: text };
  const uids = text.split(',').map((each) => each.trim());
  return uids.every((uid) => /^\d{1,10}$/.test(uid))
    ? { kind: 'valid', value: new Set(uids.map(Number)) }
    : { kind: 'invalid', problem: `is invalid; must be ${HINT}` };
};

export const ACCOUNTS = {
  flag: '--accounts',
  env: 'FLYBALL_ACCOUNTS',
  parser: { form: 'UID,...|any', hint: HINT, secret: false, parse },
  doc: 'The accounts to trust besides your own and root. Their programs may use the keys that this process holds and read its data, and --join accepts their servers. See docs/guides/shared-machine.md.',
} as const;

/**
 * Resolves to an error message if the server at this loopback URL belongs to an account that is not trusted. Any account
 * can listen on a free port, and would then receive prompts and API keys.
 */
export async function serverAccountProblem(url: URL, accounts = OWNER_ONLY): Promise<string | undefined> {
  const { isTrusted, uid } = await findServerAccount(url, accounts);
  if (isTrusted || isInAgentPod()) return undefined;
  return uid === undefined
    ? `failed to identify the account of the server at ${url.origin}: if you trust every account on this machine, pass --accounts any`
    : `the server at ${url.origin} belongs to another account (uid ${uid}): if you trust that account, pass --accounts ${uid}`;
}

/**
 * Whether this is an agent's pod, whose sidecar has an account of its own. It reads the ancestors' variables too, because
 * MCP clients pass few to their servers.
 */
function isInAgentPod(pid = process.pid): boolean {
  const variables = `\0${attempt(() => readFileSync(`/proc/${pid}/environ`, 'latin1'))}`;
  if (['FLYBALL_URL', 'KUBERNETES_SERVICE_HOST'].every((name) => variables.includes(`\0${name}=`)))
    return true;
  const parent = attempt(() => readProcStat(pid).parent) ?? 0;
  return parent > 0 && isInAgentPod(parent);
}
