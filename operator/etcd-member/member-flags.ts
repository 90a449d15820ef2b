// Converts the flags of an etcd member to a configuration file. The etcd image has no shell, so only a file can pass it
// values that are computed at startup.

import { Problem } from '../../lib/runtime/problem.ts';

/** Flag values by name, without the leading dashes. */
export type MemberFlags = ReadonlyMap<string, string>;

/** Whether a member without data creates a cluster with the others, or joins an existing one. */
export type ClusterState = 'new' | 'existing';

const TLS_FLAG = /^(peer-)?(cert-file|key-file|trusted-ca-file|client-cert-auth)$/;

/**
 * Parses `--name=value` and `--name`.
 *
 * @throws Problem (INVALID) for any other argument.
 */
export function readMemberFlags(words: readonly string[]): MemberFlags {
  return new Map(
    words.map((word) => {
      const [, name, value = 'true'] = /^--([\w-]+)(?:=(.*))?$/.exec(word) ?? [];
      if (name === undefined)
        throw new Problem('INVALID', `invalid etcd flag "${word}": expected --name=value`);
      return [name, value];
    }),
  );
}

/**
 * Returns the value of a flag.
 *
 * @throws Problem (INVALID) if the flag is missing.
 */
export function flagOf(flags: MemberFlags, name: string): string {
  const value = flags.get(name);
  if (value === undefined) throw new Problem('INVALID', `missing etcd flag: pass --${name} after --`);
  return value;
}

/** The text for `etcd --config-file`. */
export function toConfigFile(flags: MemberFlags, state: ClusterState): string {
  const config: Record<string, unknown> = { 'initial-cluster-state': state };
  const tls: Record<'client' | 'peer', Record<string, unknown>> = { client: {}, peer: {} };
  for (const [name, text] of flags) {
    const value: unknown = /^(true|false|[1-9]\d*)$/.test(text) ? JSON.parse(text) : text;
    const [, peer, field] = TLS_FLAG.exec(name) ?? [];
    if (field === undefined) config[name] = value;
    else tls[peer === undefined ? 'client' : 'peer'][field] = value;
  }
  return JSON.stringify({
    ...config,
    'client-transport-security': tls.client,
    'peer-transport-security': tls.peer,
  });
}
