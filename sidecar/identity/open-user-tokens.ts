// Sets up user token verification from the process's flags. The verifier is loaded only if keys are configured.

import { stat } from 'node:fs/promises';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { ProviderContext } from './provider-tokens.ts';
import { hasSplitName } from './required-claims.ts';
import type { TokenSettings, UserTokens } from './user-tokens.ts';

const REJECTED = {
  kind: 'refused',
  detail:
    'This sidecar has no keys to verify user tokens: set --user-keys, or the chart value sidecar.userKeys in a cluster.',
} as const;

const SPLIT_NAME = `each comma in --user-required-claim starts another claim: put a value with commas in double quotes, as in 'groups="cn=agents,dc=example"'`;

/**
 * Watches the key file, or starts fetching keys from a URL.
 * @throws Problem (INVALID) if the settings or keys are invalid.
 */
export async function openUserTokens(
  settings: TokenSettings & { readonly userKeys: string | undefined },
  context: ProviderContext & { readonly log: Pick<Log, 'info'> },
): Promise<UserTokens> {
  const { userKeys, userIssuer, userAudience } = settings;
  if (userKeys === undefined) {
    if (userIssuer !== undefined || userAudience !== undefined)
      throw new Problem('INVALID', '--user-issuer and --user-audience require --user-keys');
    if (settings.userRequiredClaims !== undefined)
      throw new Problem('INVALID', '--user-required-claim requires --user-keys');
    return { header: settings.userTokenHeader, check: () => REJECTED };
  }
  if (settings.userRequiredClaims && hasSplitName(settings.userRequiredClaims))
    context.log.warn(SPLIT_NAME, {});
  const { ownKeysUrl, parseUserKeys, readUserKeys } = await import('./user-keys.ts');
  const url = ownKeysUrl(settings);
  if (url !== undefined)
    return new (await import('./provider-tokens.ts')).ProviderTokens(url, settings, context);
  const { createUserTokens } = await import('./user-tokens.ts');
  const { clock, signal, log } = context;
  // A pipe can be read only once.
  if (!(await stat(userKeys).catch(() => undefined))?.isFile())
    return createUserTokens(settings, await readUserKeys(userKeys), clock);
  const { watchFiles } = await import('../../lib/runtime/watched-files.ts');
  const tokens = await watchFiles(
    [userKeys],
    ([text = '']) => createUserTokens(settings, parseUserKeys(text, userKeys), clock),
    {
      clock,
      signal,
      say: () => log.info('reloaded the user keys', { file: userKeys }),
      warn: (problem) => log.warn('failed to reload the user keys: using the last valid ones', { problem }),
    },
  );
  return { header: settings.userTokenHeader, check: (token) => tokens.current.check(token) };
}
