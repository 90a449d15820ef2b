// A denial for a client that loses the text of the usual one.

import type { Denial } from '../../core/denial/denial.ts';
import { toCause } from '../../core/denial/message.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import type { DenialForm } from '../../wire/clients.ts';
import type { Answer } from './protocol.ts';

/** A refusal as a dialect sees it: the status it answers with and the headers and body of its own. */
export type Dialect = {
  readonly status: number;
  readonly contentType: string;
  readonly headers: readonly Header[];
  /** The body for a refusal of which perhaps not every violation is shown. Its JSON is ASCII. */
  readonly toBody: (fitted: Denial) => DialectBody;
};

/** Name and value of a header, the name in lower case. */
export type Header = Answer['headers'][number];

/** What a form may change is in its `error`; problem details have none. */
type DialectBody = { readonly error?: Readonly<Record<string, unknown>> } & Readonly<Record<string, unknown>>;

/** The dialect with what `form` says in it. The rest stays, so that programs read the same as everywhere. */
export function inForm(dialect: Dialect, form: DenialForm, denial: Denial, wallClockMs: number): Dialect {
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
      ...(textHeader === undefined ? [] : [[textHeader, toCause(denial).replace(/\.$/, '')] as const]),
    ],
    toBody: (fitted) => {
      const body = dialect.toBody(fitted);
      // Google's errors repeat the status.
      const code = typeof body.error?.code === 'number' && { code: status };
      return { ...body, error: { ...body.error, ...code, ...(type !== undefined && { type }), ...reset } };
    },
  };
}
