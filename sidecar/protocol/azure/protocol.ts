// The `Protocol` of Azure OpenAI.

import { COMPATIBLE_ERRORS } from '../compatible/protocol.ts';
import type { Protocol } from '../protocol.ts';
import { route } from './route.ts';

export const azure: Protocol = { route, ...COMPATIBLE_ERRORS };
