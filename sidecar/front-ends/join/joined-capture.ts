// Capture for `flyball run --join`. This process terminates the connections, and forwards each call to the joined
// sidecar as if it had been sent to a base URL.

import type { Denial } from '../../../core/denial/denial.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import { malformed } from '../../call/denials.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';
import { BUILT_IN_PROVIDERS, OTHER_SERVICE, PROVIDERS } from '../../protocol/providers.ts';
import { sendResponse, toWholeResponse } from '../../protocol/response/send-response.ts';
import type { SidecarSettings } from '../../settings/settings.ts';
import type { Fields } from '../../transport/http1/fields.ts';
import { HttpServer } from '../../transport/http1/http-server.ts';
import { FAULTS, type Messages, type RequestHandler } from '../../transport/http1/request-handler.ts';
import { createUpstream } from '../../upstream/upstream.ts';
import { toUpstreamOptions } from '../../upstream/upstream-table.ts';
import type { CaptureOptions } from '../capture/captured.ts';
import type { CapturedRequests, JoinedPort } from '../capture/captured-requests.ts';
import { type CaptureContext, openCapture } from '../capture/open-capture.ts';
import { toOwnProxy } from '../capture/other-hosts.ts';
import { passOn, passToSidecar } from '../capture/passed-request.ts';
import { toRelayDenial } from '../http/denial-format.ts';
import { withClientUploadUrls } from '../http/upload-urls.ts';
import { type JoinedAddress, JoinedRoutes } from './joined-routes.ts';

type JoinedContext = Pick<CaptureContext, 'log'> & { readonly settings: SidecarSettings };

/** Generous request limits, because the joined sidecar enforces shorter timeouts. */
const BOUNDS = { maxHeadBytes: MAX_HEAD_BYTES, headMs: 60_000, requestMs: 3_600_000, idleMs: 65_000 };

/**
 * Like `openCapture`, but forwards the captured calls to a joined sidecar.
 * @throws Problem (INVALID) if the URL of the user's proxy is invalid.
 */
export async function openJoinedCapture(
  captureOptions: CaptureOptions,
  joined: JoinedAddress,
  { settings, log }: JoinedContext,
): ReturnType<typeof openCapture> {
  const options = toUpstreamOptions(settings, log);
  const routes = new JoinedRoutes(joined, { log, observer: captureOptions.observer });
  const sidecar = createUpstream('sidecar', joined.url, OTHER_SERVICE, { ...options, proxy: undefined });
  const { dispatcher } = sidecar;
  // These are used only to match URLs. The joined sidecar decides what a catalog name refers to.
  const upstreams = new Map(
    routes.upstreams.map(([name, url]) => {
      const service = providerOf(BUILT_IN_PROVIDERS, name) ?? OTHER_SERVICE;
      const upstream = createUpstream(name, new URL(url), service, { ...options, dispatcher });
      return [name, { ...upstream, hiddenUrlDigest: joined.upstreamDigests?.[name] }];
    }),
  );
  const render = (denial: Denial, request: Messages['request'] | undefined): HttpResponse =>
    toRelayDenial(upstreams, request?.method ?? '', request?.target ?? '', denial);
  const port: JoinedPort = {
    context: { callers: { userTokens: { header: settings.userTokenHeader } } },
    deny: ({ request, response }, denial) => sendResponse(response, render(denial, request)),
    relay: (messages, { origin }) =>
      passToSidecar(
        messages,
        sidecar,
        { target: routes.relayPathOf(origin + messages.request.target) },
        port,
      ),
    serve: (messages, target, upstream) => {
      const { request } = messages;
      const path = routes.pathOf(request, target, upstream);
      const edit = (fields: Fields) =>
        withClientUploadUrls(fields, request, { ...upstream, sidecarOrigin: sidecar.origin }, target);
      if (path !== undefined)
        return passToSidecar(
          messages,
          sidecar,
          { target: path + request.target.replace(/^[^?]*/, ''), edit },
          port,
        );
      routes.reportBypass(upstream);
      passOn(messages, upstream, port);
    },
  };
  const toHandler = (requests?: CapturedRequests): RequestHandler => ({
    onRequest: (messages) => requests?.serve(messages, port),
    onFault: (fault, request) => toWholeResponse(render(malformed(FAULTS[fault]), request)),
    onHttp2: async (socket, handover) =>
      new (await import('../../transport/http2/http2-connection.ts')).Http2Connection(socket, handover),
  });
  const server = new HttpServer(toHandler(), BOUNDS);
  const captured = await openCapture(captureOptions, {
    table: { upstreams, providers: PROVIDERS, options, isForwardProxy: settings.forwardProxy },
    proxy: { accept: (open, requests) => server.accept(open, toHandler(requests)) },
    ownProxy: joined.proxy && { url: joined.proxy, take: toOwnProxy(joined.proxy) },
    log,
  });
  return { ...captured, close: () => captured.close().finally(() => dispatcher.destroy()) };
}
