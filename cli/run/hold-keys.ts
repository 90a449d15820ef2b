// `flyball run --hold-keys`: moves the providers' API keys from the command's environment into its sidecar.

import { randomBytes } from 'node:crypto';
import { OTHER_KEY_VARIABLES, publicPrefixOf } from '../../core/providers/api-keys.ts';
import { CATALOG } from '../../core/providers/catalog.ts';
import type { NamedUpstreams } from '../../lib/agent-env/base-urls.ts';
import { KEY_PLACEHOLDER } from '../../lib/agent-env/key-placeholder.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { PROVIDERS, type Provider } from '../../sidecar/protocol/providers.ts';
import { MIN_UNIQUE_LENGTH } from '../../sidecar/upstream/keyed-dispatcher.ts';
import { isKey } from '../../sidecar/upstream/provider-key.ts';
import { ownOriginsOf, type StoredKey } from '../../sidecar/upstream/stored-keys.ts';
import type { CaptureMode } from '../capture/capture-setting.ts';
import { ownUpstreams } from '../local-sidecar/environment.ts';
import type { Remarks } from './command-setup.ts';
import { readEnvFiles } from './env-files.ts';

/**
 * Matches other credentials that can probably be used for paid calls. They stay in the command's environment, because
 * other tools may need them.
 */
const OTHER_CREDENTIAL =
  /_(?:API_?KEY|API_TOKEN|ADMIN_KEY|O?AUTH_TOKEN)$|^(?:AWS_SECRET_ACCESS_KEY|(?:HF|DATABRICKS|VERCEL_OIDC)_TOKEN)$/;

const MAX_NAMES_LENGTH = 400;

export type KeyHolding =
  | {
      readonly kind: 'held';
      readonly keys: readonly StoredKey[];
      /** The user's environment, with the keys replaced by placeholders. */
      readonly env: NodeJS.ProcessEnv;
      /**
       * Reports which API keys were moved to the sidecar, which keys the command can still read, and which it cannot
       * use.
       */
      describe(capture: CaptureMode): Remarks;
    }
  | { readonly kind: 'invalid'; readonly problem: string };

type KeyVariable = { readonly variable: string; readonly providers: readonly Provider[] };

/** Finds the API keys in `env`. Messages never include key values. */
export function holdKeys(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  named: NamedUpstreams | undefined,
): KeyHolding {
  const known = findKeyVariables();
  const found = known
    .map((each) => ({ ...each, key: env[each.variable]?.trim() ?? '' }))
    .filter(({ key }) => isSecret(key));
  const invalid = found.find(({ key }) => !isKey(key));
  if (invalid !== undefined) {
    const problem = `${invalid.variable} must be unset or contain only the API key, in ASCII without spaces`;
    return { kind: 'invalid', problem: problem + oddCharacterHint(invalid.key) };
  }
  const placeholders = new Map(found.map(({ key }) => [key, createPlaceholder(key)]));
  const held = found.map((each) => ({ ...each, placeholder: placeholders.get(each.key) ?? '' }));
  const withPlaceholders = withoutCopies(env, placeholders);
  const url = PROVIDERS.flatMap(({ baseUrlVariables }) => baseUrlVariables).find(
    (name) => withPlaceholders[name] !== env[name],
  );
  if (url !== undefined)
    return {
      kind: 'invalid',
      problem: `${url} contains an API key, which --hold-keys cannot protect: remove it from the URL`,
    };
  const hidden = {
    ...withPlaceholders,
    ...Object.fromEntries(held.map(({ variable, placeholder }) => [variable, placeholder])),
  };
  return {
    kind: 'held',
    keys: held,
    env: hidden,
    describe: (capture) => ({
      notes:
        held.length === 0
          ? []
          : [`the sidecar stores ${listOf(held)}; the command receives only placeholders`],
      warnings: [
        ...(held.length === 0 ? ['--hold-keys found no provider API key in the environment'] : []),
        ...held.flatMap((each) => warnIfUnusable(each, { env, named, capture })),
        ...warnAboutOtherCredentials(hidden),
        ...warnAboutFiles(words, env, known),
      ],
    }),
  };
}

/** Returns every environment variable that can contain a provider's API key. Several providers may share a variable. */
function findKeyVariables(): readonly KeyVariable[] {
  const pairs = PROVIDERS.flatMap((provider) =>
    [provider.catalog?.keys ?? provider.keyVariable ?? [], OTHER_KEY_VARIABLES[provider.name] ?? []]
      .flat()
      .map((variable) => ({ variable, provider })),
  );
  return [...Map.groupBy(pairs, ({ variable }) => variable)].map(([variable, group]) => ({
    variable,
    providers: group.map(({ provider }) => provider),
  }));
}

/**
 * Whether the value is a real API key. A placeholder from an outer run or a pod does not count, because it must reach
 * the sidecar that issued it unchanged.
 */
function isSecret(value: unknown): boolean {
  return typeof value === 'string' && value !== '' && !value.endsWith(KEY_PLACEHOLDER);
}

/**
 * Creates a placeholder key. It is random because other users of the machine can reach the sidecar's port. Its last 20
 * characters are constant because Claude Code uses them to remember that a key was approved. It keeps the key's
 * public prefix, from which some clients choose the host or the authentication scheme.
 */
function createPlaceholder(key: string): string {
  return `${publicPrefixOf(key)}${randomBytes(16).toString('hex')}-${KEY_PLACEHOLDER}`;
}

/**
 * Replaces copies of the keys inside all variable values. Short keys such as `none` are skipped, because they may be
 * ordinary words.
 */
function withoutCopies(env: NodeJS.ProcessEnv, placeholders: ReadonlyMap<string, string>): NodeJS.ProcessEnv {
  const unique = [...placeholders]
    .filter(([key]) => key.length >= MIN_UNIQUE_LENGTH)
    .toSorted(([a], [b]) => b.length - a.length);
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [
      name,
      unique.reduce((text, [key, placeholder]) => text?.replaceAll(key, placeholder), value),
    ]),
  );
}

function warnIfUnusable(
  { variable, providers }: KeyVariable,
  {
    env,
    named,
    capture,
  }: {
    readonly env: NodeJS.ProcessEnv;
    readonly named: NamedUpstreams | undefined;
    readonly capture: CaptureMode;
  },
): string[] {
  if (providers.some(({ name }) => named?.has(name))) return [];
  const own = ownUpstreams(env);
  const hasUrl = ({ name }: Provider): boolean => own.kind === 'found' && own.urls.has(name);
  if (providers.some((provider) => hasUrl(provider) && provider.baseUrlVariables.length > 0)) return [];
  const captured = providers.find((provider) => isCapturedWithKey(provider, env));
  if (captured !== undefined && capture !== 'off') return [];
  const name = (captured ?? providers[0])?.name;
  const cause =
    captured === undefined
      ? `, because the provider's address is unknown: pass --upstream ${name}=${name}+URL`
      : ` unless they go to $FLYBALL_URL/${name}: use that base URL, or remove --capture off`;
  return [`calls with ${variable} will be rejected${cause}`];
}

/**
 * Whether calls with this provider's key are captured. Capture also covers regional AWS endpoints, and the hosts set in
 * the environment.
 */
function isCapturedWithKey(provider: Provider, env: NodeJS.ProcessEnv): boolean {
  const isInEnvironment = provider.catalog?.hostVariables?.every((name) => env[name]);
  return ownOriginsOf(provider).length > 0 || provider.isSigned === true || isInEnvironment === true;
}

function warnAboutOtherCredentials(env: NodeJS.ProcessEnv): string[] {
  const ofCatalog = new Set(CATALOG.flatMap(({ keys = [] }) => keys));
  const others = Object.entries(env)
    .filter(
      ([variable, value]) => (OTHER_CREDENTIAL.test(variable) || ofCatalog.has(variable)) && isSecret(value),
    )
    .map(([variable]) => ({ variable }));
  return others.length === 0
    ? []
    : [`--hold-keys does not cover ${listOf(others)}: unset any variables that the command does not need`];
}

function warnAboutFiles(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  known: readonly KeyVariable[],
): string[] {
  return readEnvFiles(words, env).flatMap(({ path, variables }) => {
    const inFile = known.filter(({ variable }) => isSecret(variables[variable]));
    return inFile.length === 0
      ? []
      : `the command can still read ${listOf(inFile)} in ${path}: move keys from that file to the environment`;
  });
}

function listOf(variables: readonly Pick<KeyVariable, 'variable'>[]): string {
  return toPrintable(variables.map(({ variable }) => variable).join(', '), MAX_NAMES_LENGTH);
}
