// Finds the headers of a multipart form's parts. Only they say how a part is encoded (RFC 7578), not its content.

const BOUNDARY = /;\s*boundary=(?:"([\w'()+,./:=?-]+)"|([\w.+=-]+))\s*(?:;|$)/i;
const ANY_BOUNDARY = /[\s;]boundary\b/gi;
/** A lenient server may end the headers earlier, but none ends them later. */
const HEADERS_END = '\r\n\r\n';

/** Matches the headers of a part that a server might decode before it reads it. */
export const ENCODED_PART =
  /^content-(?:transfer-encoding:\s*(?:base64|quoted)|type:.*charset="?utf-?(?:7|16|32))/im;
/** Matches the headers of a part that has parts of its own. */
export const NESTED_PART = /^content-type:\s*multipart\//im;

/** `isOpen` is true if the text ends before the headers do. */
type PartHeaders = { readonly text: string; readonly from: number; readonly isOpen: boolean };

/** The text before each part of a form with this content type; undefined unless every server reads the same one. */
export function delimiterOf(contentType: string): string | undefined {
  const [, quoted, plain] = BOUNDARY.exec(contentType) ?? [];
  const boundary = quoted ?? plain;
  return boundary && contentType.match(ANY_BOUNDARY)?.length === 1 ? `--${boundary}` : undefined;
}

/** Yields the headers of each part, in linear time. */
export function* partHeadersIn(form: string, delimiter: string): Generator<PartHeaders> {
  for (let from = form.indexOf(delimiter); from >= 0;) {
    const to = form.indexOf(HEADERS_END, from);
    yield { text: form.slice(from, to < 0 ? undefined : to), from, isOpen: to < 0 };
    from = to < 0 ? to : form.indexOf(delimiter, to);
  }
}
