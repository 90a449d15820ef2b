// The `Protocol` of the Anthropic API.

import type { Protocol } from '../protocol.ts';
import { toDenialResponse } from './denial-response.ts';
import { route } from './route.ts';

export const anthropic: Protocol = { route, toDenialResponse };
