// The `Protocol` of the Gemini API.

import type { Protocol } from '../protocol.ts';
import { toAnswer, toErrorEvent } from './answer.ts';
import { route } from './route.ts';

export const gemini: Protocol = { route, toAnswer, toErrorEvent };
