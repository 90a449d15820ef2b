// The `Protocol` of Vertex AI. Errors have the format of the API that the path belongs to.

import { anthropic } from '../anthropic/protocol.ts';
import * as gemini from '../gemini/denial-response.ts';
import * as openai from '../openai/denial-response.ts';
import type { Protocol } from '../protocol.ts';
import { route } from './route.ts';

const ANTHROPIC = '/publishers/anthropic/';
const OPENAI = /\/chat\/completions$|\/publishers\/mistralai\//;

export const vertex: Protocol = {
  route,
  toDenialResponse: (denial, context) => {
    const { path = '' } = context;
    if (path.includes(ANTHROPIC)) return anthropic.toDenialResponse(denial, context);
    return (OPENAI.test(path) ? openai : gemini).toDenialResponse(denial, context);
  },
  toErrorEvent: (body, path) => {
    if (path.includes(ANTHROPIC)) return `event: error\ndata: ${body}\n\n`;
    return OPENAI.test(path) ? openai.toErrorEvent(body, path) : gemini.toErrorEvent(body);
  },
};
