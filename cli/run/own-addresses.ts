// The base URLs that a command may find by itself: in env files, in variables that only one client reads, and
// in an agent's defaults.
//
// Invariant: such a URL never becomes a provider's upstream, because a program that does not read it must not have its
// key sent there. It gets a further address of the provider, and so its host is captured.

import { parseEnv } from 'node:util';
import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { addressOf, type NamedUpstreams, providersBeside } from '../../lib/agent-env/base-urls.ts';
import { CLIENTS, type Client } from '../../lib/agent-env/clients.ts';
import type { UpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { findAgent, packageScriptOf } from '../capture/started-program.ts';
import { readText } from '../command/local-files.ts';
import { parseBaseUrl } from '../serve/environment.ts';

/** A base URL. `file` is undefined if it is in the environment, and `url` if it is not valid. */
export type OwnAddress = {
  readonly provider: string;
  readonly variable: string;
  readonly file: string | undefined;
  readonly url: URL | undefined;
};

/** dotenv reads the first. Bun, Next.js and Vite read both. */
const USUAL_FILES = ['.env', '.env.local'];

const OF_CLIENTS = CLIENTS.flatMap(({ baseUrlVariables = {} }) => Object.entries(baseUrlVariables));

/** The addresses for the command of these words. A provider that the user has named is left out. */
export function findOwnAddresses(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  named: NamedUpstreams | undefined,
): readonly OwnAddress[] {
  const agent = findAgent(words);
  const providers = providersBeside(PROVIDERS, named).filter(({ name }) => !named?.has(name));
  const inFile = (
    file: string | undefined,
    values: Readonly<Record<string, unknown>>,
    variables: readonly (readonly [string, string])[],
  ) =>
    variables.flatMap(([variable, provider]): OwnAddress[] => {
      const value = values[variable];
      const row = providers.find(({ name }) => name === provider);
      if (typeof value !== 'string' || value === '' || row === undefined) return [];
      return [{ provider, variable, file, url: parseBaseUrl(row, value) }];
    });
  const usual = providers.flatMap(({ name, baseUrlVariables }) =>
    baseUrlVariables.map((each) => [each, name] as const),
  );
  const ofAgent = (agent?.envFiles ?? []).map((file) =>
    file.replace(/^~|^\$(\w+)/, (all, name = 'HOME') => env[name] || all),
  );
  const files = new Set([...USUAL_FILES, ...ofAgent, ...envFilesOf([...words, ...packageScriptOf(words)])]);
  return [
    ...inFile(undefined, env, Object.entries(agent?.baseUrlVariables ?? {})),
    ...[...files].flatMap((file) => inFile(file, readVariables(file), [...usual, ...OF_CLIENTS])),
  ];
}

/** The services that an agent calls by default. */
export function servicesOf(agent: Client | undefined): readonly Pick<OwnAddress, 'provider' | 'url'>[] {
  return Object.entries(agent?.services ?? {}).flatMap(([provider, urls]) =>
    urls.map((url) => ({ provider, url: new URL(url) })),
  );
}

/** The named upstreams, and a further address for each of these URLs that has none yet. */
export function withOwnAddresses(
  named: NamedUpstreams | undefined,
  addresses: readonly Pick<OwnAddress, 'provider' | 'url'>[],
): NamedUpstreams | undefined {
  const all = new Map<string, UpstreamUrl>(named);
  for (const { provider, url } of addresses) {
    if (
      url === undefined ||
      isOfSidecar(url) ||
      [...all.values()].some(({ href, api = provider }) => href === url.href && api === provider)
    )
      continue;
    let number = 1;
    while (all.has(addressOf(provider, number))) number++;
    all.set(addressOf(provider, number), Object.assign(new URL(url), { api: provider }));
  }
  return all.size === 0 ? named : all;
}

/** One warning for each address whose calls the capture does not reach. A URL may hold a secret, so only its host is shown. */
export function describeUncaptured(
  addresses: readonly OwnAddress[],
  reaches: (url: URL) => boolean,
  isJoined: boolean,
): readonly string[] {
  return addresses.flatMap(({ provider, variable, file, url }) => {
    if (url !== undefined && (isOfSidecar(url) || reaches(url))) return [];
    const where = file === undefined ? variable : `${variable} in ${file}`;
    const usual = PROVIDERS.some(({ baseUrlVariables }) => baseUrlVariables.includes(variable));
    const direct = usual
      ? 'export it before flyball run'
      : `give --upstream NAME=${provider}+URL, and set it to $FLYBALL_URL/upstream/NAME inside the run`;
    const fix = isJoined
      ? `start flyball serve with --upstream ${provider}=URL, and export that URL here`
      : direct;
    return [
      `calls to ${url?.host ?? 'the address'} (${where}) are not governed, because they cannot be captured: ${fix}`,
    ];
  });
}

/** A URL that `flyball serve` printed. That sidecar governs its calls. */
function isOfSidecar({ hostname, pathname }: URL): boolean {
  return (hostname === '127.0.0.1' || hostname === 'localhost') && pathname.includes('/@');
}

/** The values of `--env-file`, which Node, Bun, Deno, uv and aider have. The words may include a shell's script. */
function envFilesOf(words: readonly string[]): readonly string[] {
  const parts = words.flatMap((word) => (/\s--env-file/.test(word) ? word.split(/[\s;]+/) : word));
  return parts.flatMap((word, at) => {
    const [option, file = parts[at + 1]] = /^--env-file(?:-if-exists)?(?:=(.*))?$/.exec(word) ?? [];
    return option === undefined ? [] : (file?.replaceAll(/^["']|["']$/g, '') ?? []);
  });
}

function readVariables(file: string): Readonly<Record<string, unknown>> {
  const text = readText(file);
  return file.endsWith('.json') ? mapOf(mapOf(parseJsonText(text)).env) : parseEnv(text);
}
