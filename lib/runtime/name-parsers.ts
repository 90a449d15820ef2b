// Setting parsers for names and for lists of agents, labels and upstreams.

import { credentialUrls, type SettingParser } from './setting-parsers.ts';
import { hideUrlSecrets } from './url-secrets.ts';

/** The name of an agent or an upstream. It is safe to use in a base URL. */
export const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/** Parses a name that matches NAME. */
export function name(): SettingParser<string> {
  return {
    form: 'NAME',
    hint: 'up to 63 letters, digits, ".", "_" and "-", such as code-review',
    secret: false,
    parse: (text) =>
      NAME.test(text)
        ? { kind: 'valid', value: text }
        : { kind: 'invalid', problem: 'is not a valid name; use up to 63 letters, digits, ".", "_" and "-"' },
  };
}

/** Comma-separated names. */
export function names(): SettingParser<readonly string[]> {
  const inner = name();
  return {
    ...inner,
    form: 'NAME,...',
    parse: (text) => {
      const list = text.split(',').map((each) => each.trim());
      const wrong = list.find((each) => !NAME.test(each));
      if (wrong === undefined) return { kind: 'valid', value: list };
      return { kind: 'invalid', problem: `contains the invalid name "${wrong}"; use ${inner.hint}` };
    },
  };
}

/** Comma-separated globs, each of which must match `shape`. */
export function globs(form: string, shape: RegExp, example: string): SettingParser<readonly string[]> {
  const hint = `one or more, separated by commas, in which * matches any text, such as ${example}`;
  return {
    form: `${form},...`,
    hint,
    secret: false,
    parse: (text) => {
      const list = text.split(',').map((each) => each.trim());
      const wrong = list.find((each) => !shape.test(each));
      if (wrong === undefined) return { kind: 'valid', value: list };
      return { kind: 'invalid', problem: `contains the invalid entry "${wrong}"; use ${hint}` };
    },
  };
}

/** Comma-separated `key=value` pairs. A repeated flag adds to the list. */
export function pairs(form: string, example: string): SettingParser<ReadonlyMap<string, string>> {
  return {
    form,
    hint: `one or more, separated by commas or given by repeating the flag, such as ${example}`,
    secret: false,
    parse: (text) => {
      const map = new Map<string, string>();
      for (const pair of text.split(',')) {
        const at = pair.indexOf('=');
        const key = at < 0 ? '' : pair.slice(0, at).trim();
        if (key === '') return { kind: 'invalid', problem: `must have the form ${form}, such as ${example}` };
        if (map.has(key))
          return {
            kind: 'invalid',
            problem: `specifies ${key.replace(/\w+:\/\/.*/s, hideUrlSecrets)} twice`,
          };
        map.set(key, pair.slice(at + 1).trim());
      }
      return { kind: 'valid', value: map };
    },
  };
}

/** The URL of an upstream. If the user wrote `API+URL`, `api` names the provider API that the upstream implements. */
export type UpstreamUrl = URL & {
  readonly api?: string | undefined;
  /** Set if the path is a placeholder for one that a joined sidecar hides: the digest of the real URL. */
  readonly hiddenUrlDigest?: string | undefined;
};

/** Comma-separated `name=URL` or `name=API+URL` pairs. */
export function upstreams(): SettingParser<ReadonlyMap<string, UpstreamUrl>> {
  const inner = pairs('NAME=URL', 'mail=http://127.0.0.1:9000');
  return credentialUrls({
    ...inner,
    parse: (text) => {
      const parsed = inner.parse(text);
      if (parsed.kind === 'invalid') return parsed;
      const urls = new Map<string, UpstreamUrl>();
      for (const [key, value] of parsed.value) {
        const url = parseWithApi(value);
        if (!NAME.test(key))
          return {
            kind: 'invalid',
            problem: `contains the upstream name "${hideUrlSecrets(key)}", which is not valid in a URL path`,
          };
        if (url.kind === 'invalid')
          return { kind: 'invalid', problem: `has an address for ${key} that ${url.problem}` };
        urls.set(key, url.url);
      }
      return { kind: 'valid', value: urls };
    },
  });
}

function parseWithApi(text: string): ReturnType<typeof parseUpstreamUrl> {
  const [, api, address = text] = /^([a-z][a-z-]*)\+(.*)$/.exec(text) ?? [];
  const parsed = parseUpstreamUrl(address);
  if (parsed.kind === 'valid' && api !== undefined) Object.assign(parsed.url, { api });
  return parsed;
}

/** Parses the URL of an upstream. If it is invalid, `problem` says how to fix it. */
export function parseUpstreamUrl(
  text: string,
): { kind: 'valid'; url: URL } | { kind: 'invalid'; problem: string } {
  const url = URL.parse(text);
  if (url === null)
    return { kind: 'invalid', problem: 'must be a URL, such as https://tools.example.com/api' };
  if (url.protocol !== 'http:' && url.protocol !== 'https:')
    return { kind: 'invalid', problem: 'must begin with http:// or https://' };
  if (url.username !== '' || url.password !== '')
    return { kind: 'invalid', problem: 'must not contain a user name or password' };
  if (url.search !== '' || url.hash !== '')
    return { kind: 'invalid', problem: 'must not contain a query or a fragment' };
  return { kind: 'valid', url };
}
