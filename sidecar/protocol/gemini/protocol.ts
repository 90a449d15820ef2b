// The `Protocol` of the Gemini API.

import type { Protocol } from '../protocol.ts';
import { toDenialResponse, toErrorEvent } from './denial-response.ts';
import { route } from './route.ts';

export const gemini: Protocol = { route, toDenialResponse, toErrorEvent };
