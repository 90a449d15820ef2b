// A fictional API, to check that a new provider needs only a folder and a table row. It has the difficult features of
// real ones: the model in the path, binary response frames, and several tool calls per request.

import type { Usage } from '../../../../core/call/usage.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { toModelCall } from '../../../../sidecar/protocol/model-call.ts';
import type {
  CallFacts,
  Endpoint,
  HttpResponse,
  Protocol,
  Route,
  UsageReader,
} from '../../../../sidecar/protocol/protocol.ts';

const SQUAWK = /^\/models\/([a-z0-9-]+):squawk$/;

export const parrot: Protocol = { route, toDenialResponse };

function route(method: string, path: string): Route | undefined {
  const [, model] = (method === 'POST' && SQUAWK.exec(path)) || [];
  if (model !== undefined) return { kind: 'metered', endpoint: squawkOf(model) };
  return method === 'POST' && path === '/tools' ? { kind: 'metered', endpoint: tools } : undefined;
}

function toDenialResponse({ reason }: Denial): HttpResponse {
  return { status: 418, headers: [['content-type', 'text/parrot']], body: `Squawk! ${reason}` };
}

const ONE_ANSWER = { stream: false, background: false };

/** An endpoint whose request body is the prompt as plain text. */
function squawkOf(model: string): Endpoint {
  return {
    parseRequest: (body) => {
      const features = {
        proseBytes: body.length,
        codeBytes: 0,
        nonAsciiBytes: 0,
        messages: 1,
        media: 0,
        tools: 0,
      };
      const call = toModelCall({ model, user: undefined, session: undefined, maxOutputTokens: 10, features });
      return { kind: 'parsed', facts: { ...ONE_ANSWER, calls: [call], body } };
    },
    createUsageReader: () => new FrameReader(),
  };
}

/** Each line of the body is a tool call: the tool's name and a number. */
const tools: Endpoint = {
  parseRequest: (body) => {
    const calls = body.toString().split('\n').map(toToolCall);
    return { kind: 'parsed', facts: { ...ONE_ANSWER, calls, body } };
  },
  createUsageReader: () => new FrameReader(),
};

function toToolCall(line: string): CallFacts {
  const [tool = '', amount] = line.split(' ');
  const nobody = { user: undefined, session: undefined };
  const args = { amount: Number(amount) };
  return {
    kind: 'Tool',
    model: '',
    tools: [tool],
    args,
    ...nobody,
    maxOutputTokens: undefined,
    features: undefined,
  };
}

/** Reads frames with a one-byte length prefix. The last frame has the input and output token counts. */
class FrameReader implements UsageReader {
  #bytes = Buffer.alloc(0);

  get outputBytes(): number {
    return this.#bytes.length;
  }

  push(chunk: Buffer): Buffer {
    this.#bytes = Buffer.concat([this.#bytes, chunk]);
    return chunk;
  }

  end(): Buffer {
    return Buffer.alloc(0);
  }

  usage(): Usage | undefined {
    const [length, inputTokens = 0, outputTokens = 0] = this.#bytes.subarray(-3);
    return length === 2 ? { inputTokens, outputTokens, cacheReadTokens: 0, cacheWriteTokens: 0 } : undefined;
  }
}
