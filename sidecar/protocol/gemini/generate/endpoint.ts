// The `Endpoint` for generateContent and streamGenerateContent.

import type { Endpoint } from '../../protocol.ts';
import { parseInSteps, parseRequest } from './request.ts';
import { tools } from './tools/dialect.ts';
import { turns } from './turns.ts';
import { createUsageReader } from './usage.ts';

/** The endpoint of one model, as a stream or not. */
export function generate(model: string, stream: boolean): Endpoint {
  return {
    parseRequest: (body) => parseRequest(body, model, stream),
    parseInSteps: (scan) => parseInSteps(scan, model, stream),
    createUsageReader: (asked, head) => createUsageReader(model, asked, head),
    tools,
    turns,
  };
}
