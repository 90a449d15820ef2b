// The `Endpoint` for converse and converse-stream.

import { atOnce } from '../../../../runtime/slices.ts';
import { JsonScan } from '../../json/json-scan.ts';
import type { Endpoint } from '../../protocol.ts';
import { inFrames } from '../event-stream/framing.ts';
import { parseInSteps } from '../request.ts';
import { tools } from './tools/dialect.ts';
import { turns } from './turns.ts';
import { createUsageReader } from './usage.ts';

const TOOLS = inFrames(tools, 'typed');

/** The endpoint of one model, as a stream or not. */
export function converse(model: string, stream: boolean): Endpoint {
  const called = { model, stream, form: 'converse' } as const;
  return {
    parseRequest: (body) => atOnce(parseInSteps(new JsonScan(body), called)),
    parseInSteps: (scan) => parseInSteps(scan, called),
    createUsageReader,
    tools: TOOLS,
    turns,
  };
}
