// Stub upstreams that exist only inside the sidecar. Each represents a tool or server that the client runs itself.

import { OTHER_SERVICE } from '../protocol/providers.ts';
import type { Dispatcher, OutgoingRequest, ResponseHandler } from '../transport/http1/dispatcher.ts';
import { IncomingBody } from '../transport/http1/incoming-body.ts';
import type { OwnTarget, UpstreamTarget } from './target.ts';
import type { Upstream } from './upstream.ts';

export const STAND_IN: Omit<Upstream, 'name' | 'dispatcher'> = {
  service: OTHER_SERVICE,
  origin: '',
  path: '/',
  paths: { base: '', root: '', origin: '' },
  timeouts: { headersMs: undefined, bodyMs: undefined },
  isRegional: false,
  isStdio: false,
  description: '',
};

const ROOT = { kind: 'upstream', path: '/', below: 'base', pathAndQuery: '/' } as const;

export function toStandInTarget({ agent, run }: OwnTarget, name: string): UpstreamTarget {
  return { ...ROOT, agent, run, upstream: name, address: name };
}

/**
 * Creates a stub dispatcher that calls `respond` in a later turn of the event loop, unless the transfer was aborted.
 */
export function createStandIn(
  respond: (handler: ResponseHandler, body: OutgoingRequest['body']) => void,
  onAbort?: () => void,
): Dispatcher {
  const nothing = (): void => undefined;
  return {
    dispatch: ({ body }, handler) => {
      const immediate = setImmediate(() => {
        // Keep reading a body that was too large to parse. Otherwise a disconnect could go unnoticed.
        if (body instanceof IncomingBody) body.watch(() => body.take());
        handler.onSent();
        respond(handler, body);
      });
      const abort = (): void => {
        clearImmediate(immediate);
        onAbort?.();
      };
      return { pause: nothing, resume: nothing, abort };
    },
    destroy: () => Promise.resolve(),
  };
}
