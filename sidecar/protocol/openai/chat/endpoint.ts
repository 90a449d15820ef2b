// The `Endpoint` for POST /chat/completions.

import type { Endpoint } from '../../protocol.ts';
import { parseInSteps, parseRequest } from './request.ts';
import { tools } from './tools/dialect.ts';
import { turns } from './turns.ts';
import { createUsageReader } from './usage.ts';

export const chat: Endpoint = { parseRequest, parseInSteps, createUsageReader, tools, turns };
