// The `Protocol` of Ollama: its own API below `/api`, and those of OpenAI and Anthropic below `/v1`.

import { COMPATIBLE_ERRORS } from '../compatible/protocol.ts';
import type { Protocol } from '../protocol.ts';
import { toDenialResponse } from './denial-response.ts';
import { route } from './route.ts';

const NATIVE = '/api/';

export const ollama: Protocol = {
  route,
  toDenialResponse: (denial, context) =>
    context.path?.startsWith(NATIVE)
      ? toDenialResponse(denial, context)
      : COMPATIBLE_ERRORS.toDenialResponse(denial, context),
  toErrorEvent: (body, path) =>
    path.startsWith(NATIVE) ? `${body}\n` : COMPATIBLE_ERRORS.toErrorEvent(body, path),
};
