// Chat completions at a host that does not name models as OpenAI does.

import type { Endpoint, ParsedRequest } from '../../protocol.ts';
import { chat } from './endpoint.ts';
import { parseInSteps, parseRequest } from './request.ts';

/**
 * `toModel` maps the model in the body ('' if absent) to the name that limits and prices use. The body is not changed.
 */
export function hostedChat(toModel: (written: string) => string): Endpoint {
  const renamed = (parsed: ParsedRequest): ParsedRequest => {
    if (parsed.kind === 'invalid') return parsed;
    const calls = parsed.facts.calls.map((call) => ({ ...call, model: toModel(call.model) }));
    return { kind: 'parsed', facts: { ...parsed.facts, calls } };
  };
  return {
    ...chat,
    parseRequest: (body) => renamed(parseRequest(body)),
    *parseInSteps(scan) {
      return renamed(yield* parseInSteps(scan));
    },
  };
}
