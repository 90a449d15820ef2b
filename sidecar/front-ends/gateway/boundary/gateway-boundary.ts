// What passes between a gateway's callers and its upstreams. A call keeps only its API's headers. If it borrows the
// gateway's key, it must also be on a known route, and may use only the stored objects of its caller.

import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { identityInvalid } from '../../../call/denials.ts';
import { OTHER_SERVICE } from '../../../protocol/providers.ts';
import type { SidecarSettings } from '../../../settings/settings.ts';
import { type Fields, fieldValue, withoutFields } from '../../../transport/http1/fields.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import { KeyedDispatcher } from '../../../upstream/keyed-dispatcher.ts';
import type { Boundary, Crossing } from '../../http/boundary.ts';
import { lentRouteOf, routeNotAllowed } from '../../http/key-lending.ts';
import { CallerResponse } from '../caller-response.ts';
import { AGENT_HEADERS } from '../hop.ts';
import type { StoredObjects } from '../objects/stored-objects.ts';
import type { GatewaySettings } from '../settings.ts';
import { CallerHeaders } from './caller-headers.ts';
import { describeRefusal, toRefusalDenial } from './key-refusal.ts';
import { borrowsKey, toKeyField, withoutAccountParameters } from './lent-key.ts';
import { KeyCheckedResponse } from './rejected-key.ts';

const WARN_EVERY_MS = 60_000;
const MAX_WARNINGS = 1_000;

export type BoundaryParts = {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly objects: StoredObjects;
  /** Receives a line for the operator. */
  say(sentence: string): void;
};

export class GatewayBoundary implements Boundary {
  readonly #parts: BoundaryParts;
  readonly #headers: CallerHeaders;
  readonly #openRoutes: readonly string[];
  /** When the operator last got each warning about a key. */
  readonly #warnedMs = new BoundedMap<number>(MAX_WARNINGS);

  constructor(
    settings: Pick<GatewaySettings & SidecarSettings, 'forwardHeaders' | 'keyRoutes'>,
    parts: BoundaryParts,
  ) {
    this.#parts = parts;
    this.#headers = new CallerHeaders(settings.forwardHeaders ?? [], parts.say);
    this.#openRoutes = settings.keyRoutes ?? [];
  }

  cross(crossing: Crossing): void {
    const { caller, messages, upstream } = crossing;
    const { fields } = messages.request;
    const own =
      upstream.service === OTHER_SERVICE ? this.#headers.selectForTool(fields) : this.#headers.select(fields);
    if ('reason' in own) {
      crossing.deny(messages, own);
      return;
    }
    const key = toKeyField(upstream, own, caller.tokenPlaces);
    if (typeof key === 'string') crossing.deny(messages, identityInvalid(key));
    else if (isBorrowing(crossing, [...own, ...key])) this.#lend(crossing, [...own, ...key]);
    else {
      // A client that cannot send cookies has no use for them.
      const hasCookies = fieldValue(own, AGENT_HEADERS) !== undefined || this.#headers.isAdded('cookie');
      const edited = withFields(messages, own);
      this.#passOwn({ ...crossing, messages: hasCookies ? edited : withoutCookies(edited) });
    }
  }

  /** Passes a call that reaches no stored object of the gateway's provider accounts. */
  #passOwn(crossing: Crossing): void {
    if (crossing.upstream.service === OTHER_SERVICE) this.#parts.objects.passToTool(crossing);
    else crossing.pass(crossing.messages, crossing.target);
  }

  #lend(crossing: Crossing, given: Fields): void {
    const { target, upstream } = crossing;
    const isTool = upstream.service === OTHER_SERVICE;
    const fields = isTool ? this.#headers.besideToolKey(given) : this.#headers.besideKey(given);
    if ('reason' in fields) {
      crossing.deny(crossing.messages, fields);
      return;
    }
    const plain = withoutCookies(withFields(crossing.messages, fields));
    const response = new KeyCheckedResponse(plain.response, (refusal) => {
      this.#warn(describeRefusal(upstream.name, refusal));
      crossing.deny(plain, toRefusalDenial(upstream.name, refusal));
    });
    const messages = { ...plain, response };
    if (isTool) {
      this.#passOwn({ ...crossing, messages });
      return;
    }
    const cleaned = { ...target, pathAndQuery: withoutAccountParameters(target.pathAndQuery) };
    const isSocket = crossing.socket !== undefined;
    const borrower = { request: messages.request, target: cleaned, upstream, isSocket };
    const route = lentRouteOf(borrower, this.#openRoutes);
    if (route === undefined) crossing.deny(messages, routeNotAllowed(borrower, describeClosedRoute));
    else this.#parts.objects.passToProvider({ ...crossing, messages, target: cleaned }, route);
  }

  #warn(warning: string): void {
    const nowMs = this.#parts.clock.nowMs();
    if (nowMs - (this.#warnedMs.get(warning) ?? Number.NEGATIVE_INFINITY) < WARN_EVERY_MS) return;
    this.#warnedMs.setNewest(warning, nowMs);
    this.#parts.say(warning);
  }
}

/** A placeholder counts even if the gateway has no key, because the upstream may be a sidecar that has one. */
function isBorrowing({ target, upstream }: Crossing, fields: Fields): boolean {
  const head = { target: target.pathAndQuery, fields };
  return borrowsKey(fields, head.target) || KeyedDispatcher.keysFor(upstream.dispatcher, head).length > 0;
}

function withFields(messages: Messages, fields: Fields): Messages {
  return { ...messages, request: { ...messages.request, fields } };
}

function withoutCookies(messages: Messages): Messages {
  const { switchProtocols } = messages;
  const edit = (fields: Fields): Fields => withoutFields(fields, ['set-cookie']);
  const response = new CallerResponse(messages.response);
  response.editFields(edit);
  return {
    ...messages,
    response,
    ...(switchProtocols && { switchProtocols: (fields) => switchProtocols(edit(fields)) }),
  };
}

function describeClosedRoute(route: string): string {
  return `This gateway does not lend its API key for ${route}: use your own key, or ask its administrator to add the path to --key-routes (FLYBALL_GATEWAY_KEY_ROUTES).`;
}
