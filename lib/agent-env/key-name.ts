// The name under which a sidecar or a gateway is given a key: its upstream, and optionally how the key is sent.

/** How an upstream expects its key. A header's name is in lower case. */
export type KeyForm =
  { readonly kind: 'header'; readonly header: string } | { readonly kind: 'basic'; readonly user: string };

/** Without a `form`, the key goes where the client puts the placeholder. */
export type KeyName = { readonly upstream: string; readonly form: KeyForm | undefined };

/** The valid names, for error messages. */
export const KEY_NAME_FORMS = 'NAME, NAME:HEADER or NAME:basic:USER';

const KEY_NAME = /^([^:]+)(?::basic:([\w.@+-]+)|:([\w-]+))?$/;

/** `basic` lacks its user. The other headers would change how the request is framed or routed. */
const NOT_FOR_KEYS =
  /^(?:basic|bearer|host|connection|keep-alive|te|trailer|upgrade|expect|(?:content|transfer|accept|proxy|flyball)-.*)$/;

/** Parses one of KEY_NAME_FORMS. Returns undefined if the text is invalid. */
export function parseKeyName(text: string): KeyName | undefined {
  const [, upstream, user, written] = KEY_NAME.exec(text) ?? [];
  if (upstream === undefined) return undefined;
  if (user !== undefined) return { upstream, form: { kind: 'basic', user } };
  const header = written?.toLowerCase();
  if (header === undefined) return { upstream, form: undefined };
  return NOT_FOR_KEYS.test(header) ? undefined : { upstream, form: { kind: 'header', header } };
}

/** The inverse of `parseKeyName`. */
export function toKeyName({ upstream, form }: KeyName): string {
  if (form === undefined) return upstream;
  return form.kind === 'basic' ? `${upstream}:basic:${form.user}` : `${upstream}:${form.header}`;
}
