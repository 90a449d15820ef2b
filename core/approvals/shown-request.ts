// Abbreviates the credentials in an HTTP call that a person reviews. A token is abbreviated only where APIs put their keys,
// because the reviewer must see an account number or a wallet's address in full.

import { abbreviateTokens } from '../call/plain-name.ts';
import { isPathPrefix } from '../call/tool-name.ts';

type Arguments = Readonly<Record<string, unknown>>;

/** A path segment after which the URL of a webhook has its secret. */
const WEBHOOK_SEGMENT = /^(?:services|(?:incoming)?(?:web)?hooks?|key|token)$/i;

const KEY_PARAMETER = /(?:key|token|auth|secret|password|sig|signature)$/i;

/** Returns the path and query, and the arguments, without credentials. `args` includes the query's parameters. */
export function withoutCredentials(target: string, args: Arguments): { target: string; args: Arguments } {
  const [path = '', query] = target.split(/\?(.*)/s);
  if (query === undefined) return { target: hideInPath(path), args };
  const pairs = query.split('&').map((pair) => (isKey(pair) ? abbreviateTokens(pair, true) : pair));
  const hidden = query
    .split('&')
    .filter(isKey)
    .map(nameOf)
    .flatMap((name) => {
      const value = args[name];
      return typeof value === 'string' ? [[name, abbreviateTokens(value, true)]] : [];
    });
  return {
    target: `${hideInPath(path)}?${pairs.join('&')}`,
    args: { ...args, ...Object.fromEntries(hidden) },
  };
}

function nameOf(pair: string): string {
  return pair.replace(/=.*/s, '');
}

function isKey(pair: string): boolean {
  return KEY_PARAMETER.test(nameOf(pair));
}

function hideInPath(path: string): string {
  const segments = path.split('/');
  const ofTool = segments.findIndex((segment) => segment !== '' && !isPathPrefix(segment));
  const ofWebhook = segments.findIndex((segment) => WEBHOOK_SEGMENT.test(segment));
  return segments
    .map((segment, at) => {
      const isOfWebhook = ofWebhook >= 0 && at > ofWebhook;
      return at === ofTool || isOfWebhook ? abbreviateTokens(segment, isOfWebhook) : segment;
    })
    .join('/');
}
