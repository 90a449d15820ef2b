// The messages that `kubectl flyball page` exchanges with an operator on its health port.

/** The path that creates a link. It takes a POST with a LinkRequest as JSON in the `request` parameter. */
export const LINKS_PATH = '/v1/page/links';

/** The path to POST to in order to revoke all links and sessions. */
export const REVOKE_PATH = '/v1/page/revoke';

export const MAX_LINK_MS = 7 * 86_400_000;
export const MAX_HOLDER_LENGTH = 60;

export type LinkRequest = {
  /** The UserInfo of the link's creator, as `kubectl auth whoami` returns it. */
  readonly maker: unknown;
  /** The namespaces that the link covers. Defaults to all that its creator can view. */
  readonly namespaces?: readonly string[] | undefined;
  readonly mayAct: boolean;
  readonly lastsMs: number;
  /** The name of the person who gets the link. */
  readonly holder?: string | undefined;
};

export type Link = {
  readonly kind: 'made';
  readonly token: string;
  /** The name under which actions with this link are recorded. */
  readonly name: string;
  readonly untilMs: number;
  /** The public URL of the web UI; null if the operator does not know it. */
  readonly url: string | null;
};

export type LinkReply = Link | { readonly kind: 'denied'; readonly detail: string };
