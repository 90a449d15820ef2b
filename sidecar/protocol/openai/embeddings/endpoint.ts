// The `Endpoint` for POST /embeddings.

import type { Endpoint } from '../../protocol.ts';
import { parseInSteps, parseRequest } from './request.ts';
import { createUsageReader } from './usage.ts';

export const embeddings: Endpoint = { parseRequest, parseInSteps, createUsageReader };
