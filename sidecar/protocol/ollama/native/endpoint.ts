import { turns } from '../../openai/chat/turns.ts';
import type { Endpoint } from '../../protocol.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { parseInSteps } from './request.ts';
import { tools } from './tools/dialect.ts';
import { LinesReader } from './usage.ts';

function createEndpoint(hasOutput: boolean): Endpoint {
  return {
    ...jsonParsers((scan) => parseInSteps(scan, hasOutput)),
    createUsageReader: (_asked, head) => readerFor(head, new LinesReader(), hasOutput),
  };
}

export const generate = createEndpoint(true);
export const chat: Endpoint = { ...generate, tools, turns };
export const embed = createEndpoint(false);
