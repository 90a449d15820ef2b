// A denial for a client that loses the text of the usual one.

import type { Refusal } from '../../core/denial/denial.ts';
import { toCause } from '../../core/denial/message.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import type { DenialForm } from '../../wire/clients.ts';
import type { Dialect } from './denial-headers.ts';

/** The dialect with what `form` says in it. The rest stays, so that programs read the same as everywhere. */
export function inForm(dialect: Dialect, form: DenialForm, refusal: Refusal, wallClockMs: number): Dialect {
  const { status = dialect.status, type, headers = {}, resetField, textHeader } = form;
  const wait = announcedWait(refusal);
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
      ...(textHeader === undefined ? [] : [[textHeader, toCause(refusal).replace(/\.$/, '')] as const]),
    ],
    toBody: (fitted) => {
      const body = dialect.toBody(fitted);
      // Google's errors repeat the status.
      const code = typeof body.error?.code === 'number' && { code: status };
      return { ...body, error: { ...body.error, ...code, ...(type !== undefined && { type }), ...reset } };
    },
  };
}
