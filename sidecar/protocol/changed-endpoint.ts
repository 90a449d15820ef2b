// Adapts an endpoint to a host that serves the same API with different behavior.

import type { Endpoint, ParsedRequest, RequestFacts, Route } from './protocol.ts';

/** Wraps an endpoint to transform the parsed facts of each request. The body is not changed. */
export function changeFacts(endpoint: Endpoint, change: (facts: RequestFacts) => RequestFacts): Endpoint {
  const changed = (parsed: ParsedRequest): ParsedRequest =>
    parsed.kind === 'invalid' ? parsed : { kind: 'parsed', facts: change(parsed.facts) };
  const { parseRequest, parseInSteps, parseContent } = endpoint;
  return {
    ...endpoint,
    parseRequest: (...given) => changed(parseRequest(...given)),
    ...(parseInSteps && {
      *parseInSteps(...given) {
        return changed(yield* parseInSteps(...given));
      },
    }),
    ...(parseContent && {
      *parseContent(...given) {
        return changed(yield* parseContent(...given));
      },
    }),
  };
}

/**
 * Wraps an endpoint to rename the model. `toModel` maps the model in the body ('' if absent) to the name that limits
 * and prices use.
 */
export function changeModel(endpoint: Endpoint, toModel: (written: string) => string): Endpoint {
  return changeFacts(endpoint, (facts) => ({
    ...facts,
    calls: facts.calls.map((call) => ({ ...call, model: toModel(call.model) })),
  }));
}

/** Returns the route with a different endpoint. Routes that are not model calls are unchanged. */
export function changeEndpoint(
  route: Route | undefined,
  change: (endpoint: Endpoint) => Endpoint,
): Route | undefined {
  if (route?.kind === 'lazy') return { ...route, load: (headers) => route.load(headers).then(change) };
  return route?.kind === 'metered' ? { ...route, endpoint: change(route.endpoint) } : route;
}

/** Returns the route with its model set to `model`. Used when the model name is in the path. */
export function routeToModel(route: Route | undefined, model: string): Route | undefined {
  return changeEndpoint(route, (endpoint) => changeModel(endpoint, () => model));
}

/** Disables the stream usage option, for servers that always report usage. Some of them reject the option. */
export function withoutUsageOption(endpoint: Endpoint): Endpoint {
  return changeFacts(endpoint, (facts) => ({ ...facts, usageSplice: undefined }));
}
