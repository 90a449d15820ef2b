// The `Protocol` for any other HTTP service.

import type { Protocol } from '../protocol.ts';
import { toDenialResponse } from './denial-response.ts';
import { route } from './route.ts';

export const http: Protocol = { route, toDenialResponse };
