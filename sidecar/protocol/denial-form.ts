// Adapts a denial for clients that do not display the message of a standard error response.

import type { Denial } from '../../core/denial/denial.ts';
import { toCause, toShortMessage, withRemedy } from '../../core/denial/message.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import type { DenialForm } from '../../lib/agent-env/clients.ts';
import type { HttpResponse } from './protocol.ts';

/** A denial in one API's error format: its status, its own headers and its body. */
export type DenialDialect = {
  readonly status: number;
  readonly contentType: string;
  readonly headers: readonly Header[];
  /** Renders the body as JSON. `fitted` may have fewer violations than the denial, to fit the size limit. */
  readonly toBody: (fitted: Denial) => DialectBody;
};

/** Name and value of a header, the name in lower case. */
export type Header = HttpResponse['headers'][number];

/** A `DenialForm` changes only an `error` object. Problem details have no such field. */
type DialectBody = { readonly error?: string | Readonly<Record<string, unknown>> } & Readonly<
  Record<string, unknown>
>;

/**
 * Applies a client's `form` to the dialect. Everything else is unchanged, so programs can parse the denial as usual.
 */
export function applyForm(
  dialect: DenialDialect,
  form: DenialForm,
  denial: Denial,
  wallClockMs: number,
): DenialDialect {
  const { status = dialect.status, type, headers = {}, resetField, textHeader } = form;
  const wait = announcedWait(denial);
  const reset =
    resetField === undefined || wait === undefined
      ? {}
      : { [resetField]: Math.ceil(wallClockMs / 1_000) + wait.seconds };
  return {
    ...dialect,
    status,
    headers: [
      ...dialect.headers,
      ...Object.entries(headers),
      ...(textHeader === undefined ? [] : [[textHeader, toHeaderText(denial)] as const]),
    ],
    toBody: (fitted) => {
      const body = withText(dialect.toBody(fitted), form, fitted);
      if (typeof body.error !== 'object') return body;
      const code = codeOf(body.error?.code, form, status);
      return { ...body, error: { ...body.error, code, ...(type !== undefined && { type }), ...reset } };
    },
  };
}

/** The client inserts this text into a sentence of its own, so it has no final period. A header is ASCII. */
function toHeaderText(denial: Denial): string {
  const text = denial.message?.replace(/[^ -~]/gu, '?') ?? withRemedy(toCause(denial), denial);
  return text.replace(/\.$/, '');
}

function codeOf(usual: unknown, { code, hasNumericCode }: DenialForm, status: number): unknown {
  // In Google's error format, `code` is the numeric HTTP status.
  if (hasNumericCode || typeof usual === 'number') return status;
  return usual && (code ?? usual);
}

/** Prepends `firstWords` and enforces `maxLength` in each of the API's message fields. */
function withText(body: DialectBody, { firstWords, maxLength }: DenialForm, denial: Denial): DialectBody {
  if (firstWords === undefined || body.error === undefined) return body;
  const short = maxLength && toShortMessage(denial, maxLength - firstWords.length - 1);
  const rewrite = (text: unknown) =>
    typeof text === 'string' ? `${firstWords} ${short ?? text}` : undefined;
  const { error, message } = body;
  return {
    ...body,
    error: typeof error === 'object' ? { ...error, message: rewrite(error.message) } : `${rewrite(error)}`,
    // Also set `message`, because OpenClaw does not read the text in Ollama's `error` field.
    message: rewrite(message ?? (maxLength && error)),
  };
}
