// POST /embeddings behind the port that all endpoints share.

import type { Endpoint } from '../../protocol.ts';
import { parseInSteps, parseRequest } from './request.ts';
import { createUsageReader } from './usage.ts';

export const embeddings: Endpoint = { parseRequest, parseInSteps, createUsageReader };
