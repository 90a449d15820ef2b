// Renders a denial in the error format of Ollama's own API, where the error is a string.

import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';

/** Renders a denial for Ollama clients. The body is one line of JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext): HttpResponse {
  return renderDenial(denial, context, {
    status: httpStatusOf(denial),
    contentType: 'application/json',
    headers: [],
    toBody: (fitted) => ({ error: toMessage(fitted), flyball: toBackpressure(fitted, context) }),
  });
}
