// What `kubectl flyball page` and an operator send each other on its health port.

/** POST, with a LinkRequest as JSON in the parameter `request`. */
export const LINKS_PATH = '/v1/page/links';

/** POST: ends every link and every sign-in. */
export const REVOKE_PATH = '/v1/page/revoke';

export const MAX_LINK_MS = 7 * 86_400_000;
export const MAX_HOLDER_LENGTH = 60;

export type LinkRequest = {
  /** UserInfo, as `kubectl auth whoami` tells it. */
  readonly maker: unknown;
  /** Left out: all that the maker may see. */
  readonly namespaces?: readonly string[] | undefined;
  readonly mayAct: boolean;
  readonly lastsMs: number;
  /** Whom it is for. */
  readonly holder?: string | undefined;
};

export type Link = {
  readonly kind: 'made';
  readonly token: string;
  /** As acts with it are recorded. */
  readonly name: string;
  readonly untilMs: number;
  /** Where people reach the page; null where the operator does not know. */
  readonly url: string | null;
};

export type LinkReply = Link | { readonly kind: 'denied'; readonly detail: string };
