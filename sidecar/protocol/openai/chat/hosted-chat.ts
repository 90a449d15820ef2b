// Chat completions at a host that does not name models as OpenAI does.

import type { Endpoint } from '../../protocol.ts';
import { chat } from './endpoint.ts';

/** `toModel` gives the name that limits and prices know, from that of the body ('' without one). The body stays as it is. */
export function hostedChat(toModel: (written: string) => string): Endpoint {
  return {
    ...chat,
    parseRequest: (body) => {
      const parsed = chat.parseRequest(body);
      if (parsed.kind === 'invalid') return parsed;
      const calls = parsed.facts.calls.map((call) => ({ ...call, model: toModel(call.model) }));
      return { kind: 'parsed', facts: { ...parsed.facts, calls } };
    },
  };
}
