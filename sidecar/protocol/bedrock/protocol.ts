// The `Protocol` of Amazon Bedrock's runtime API.

import { toErrorEvent } from '../openai/denial-response.ts';
import type { Protocol } from '../protocol.ts';
import { toDenialResponse } from './denial-response.ts';
import { isOfOpenai, route } from './route.ts';

export const bedrock: Protocol = {
  route,
  toDenialResponse,
  toErrorEvent: (body, path) =>
    isOfOpenai(path) ? toErrorEvent(body, path) : `event: error\ndata: ${body}\n\n`,
};
