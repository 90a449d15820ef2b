// The `Protocol` of the OpenAI API.

import type { Protocol } from '../protocol.ts';
import { toDenialResponse, toErrorEvent } from './denial-response.ts';
import { route } from './route.ts';

export const openai: Protocol = { route, toDenialResponse, toErrorEvent };
