// The settings for etcd. The settings reader, `--help` and docs/reference/command-line.md#settings are generated from this table.

import { Problem } from '../../lib/runtime/problem.ts';
import { type SettingParser, secret, string, urls } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import type { EtcdAddress } from './etcd-client.ts';
import { KEY_PREFIX } from './store.ts';

/** Addresses of the members of one etcd. */
function members(): SettingParser<readonly URL[]> {
  const inner = urls('http://127.0.0.1:2379');
  return {
    ...inner,
    hint: `${inner.hint}; all must use the same scheme`,
    parse: (text) => {
      const parsed = inner.parse(text);
      const isMixed =
        parsed.kind === 'valid' && new Set(parsed.value.map(({ protocol }) => protocol)).size > 1;
      return isMixed
        ? { kind: 'invalid', problem: 'mixes http and https; all etcd URLs must use the same scheme' }
        : parsed;
    },
  };
}

const PREFIX_HINT =
  'one name of letters, digits, ".", "_" and "-" between two slashes, such as /flyball-staging/';

/**
 * Allow only a single path segment, so that prefixes cannot nest: restoring the outer one would delete the inner one's
 * keys.
 */
const PREFIX: SettingParser<string> = {
  form: 'PREFIX',
  hint: PREFIX_HINT,
  secret: false,
  parse: (text) =>
    /^\/[\w.-]{1,63}\/$/.test(text)
      ? { kind: 'valid', value: text }
      : { kind: 'invalid', problem: `is not a valid prefix; expected ${PREFIX_HINT}` },
};

/** The etcd connection settings. */
export const ETCD_SETTINGS = {
  etcd: {
    flag: '--etcd',
    env: 'FLYBALL_ETCD',
    parser: members(),
    doc: 'The members of the etcd that stores policies and budgets.',
  },
  etcdPrefix: {
    flag: '--etcd-prefix',
    env: 'FLYBALL_ETCD_PREFIX',
    parser: PREFIX,
    default: KEY_PREFIX,
    doc: 'The prefix of all keys in etcd. Installations that share an etcd need different prefixes.',
  },
  etcdCa: {
    flag: '--etcd-ca',
    env: 'FLYBALL_ETCD_CA',
    parser: string('FILE'),
    doc:
      'CA certificates that verify etcd, in PEM; by default the public CAs. Like --etcd-cert and ' +
      '--etcd-key, the file is reloaded for each connection.',
  },
  etcdCert: {
    flag: '--etcd-cert',
    env: 'FLYBALL_ETCD_CERT',
    parser: string('FILE'),
    doc: 'The client certificate for etcd, in PEM.',
  },
  etcdKey: {
    flag: '--etcd-key',
    env: 'FLYBALL_ETCD_KEY',
    parser: string('FILE'),
    doc: 'The private key of the etcd client certificate, in PEM.',
  },
  etcdUser: {
    flag: '--etcd-user',
    env: 'FLYBALL_ETCD_USER',
    parser: string('USER'),
    doc: 'The user name for an etcd that requires a password. A certificate is safer.',
  },
  etcdPassword: {
    env: 'FLYBALL_ETCD_PASSWORD',
    parser: secret(string('PASSWORD')),
    doc: 'The password of the etcd user.',
  },
} as const satisfies SettingsTable;

/**
 * Returns the configured etcd address, or undefined if none is set.
 *
 * @throws Problem (INVALID) if the settings are incomplete.
 */
export function toEtcdAddress(settings: SettingsOf<typeof ETCD_SETTINGS>): EtcdAddress | undefined {
  const { etcd: urls, etcdPrefix: prefix, etcdCa, etcdCert, etcdKey, etcdUser, etcdPassword } = settings;
  if (urls === undefined) return undefined;
  const own = together(etcdCert, etcdKey, '--etcd-cert and --etcd-key');
  const user = together(etcdUser, etcdPassword, '--etcd-user and FLYBALL_ETCD_PASSWORD');
  return {
    urls,
    prefix,
    readTls: () => ({
      ca: etcdCa === undefined ? undefined : readPem(etcdCa),
      own: own && { cert: readPem(own[0]), key: readPem(own[1]) },
    }),
    ...(user && { user: { name: user[0], password: user[1] } }),
  };
}

function together<A, B>(a: A | undefined, b: B | undefined, names: string): readonly [A, B] | undefined {
  if (a !== undefined && b !== undefined) return [a, b];
  if (a === undefined && b === undefined) return undefined;
  throw new Problem('INVALID', `${names} must be used together`);
}

function readPem(file: string): Buffer {
  try {
    return Buffer.from(readTextFileSync(file));
  } catch (error) {
    throw new Problem(
      'INVALID',
      `failed to read ${file}: expected a PEM file that the current user can read`,
      error,
    );
  }
}
