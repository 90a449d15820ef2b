// The `Endpoint` for POST /v1/messages.

import type { Endpoint } from '../../protocol.ts';
import { parseInSteps, parseRequest } from './request.ts';
import { tools } from './tools/dialect.ts';
import { turns } from './turns.ts';
import { createUsageReader } from './usage.ts';

export const messages: Endpoint = { parseRequest, parseInSteps, createUsageReader, tools, turns };
