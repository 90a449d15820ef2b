// Distinguishes the events of a lane's current turn from late events for a response that has already ended.

import { LAST_TYPE } from '../../../protocol/openai/responses/tools/rewriter.ts';
import { EventFields, responseIdOf, TEXT_DELTA } from '../event-fields.ts';

export const ERROR_TYPE = /^(?:response\.)?error$/;

/** Events that cannot start a response on a server that sends `response.created`. */
const NEVER_FIRST = /\.(?:added|delta|done)$/;

const MAX_IDS = 16;

export class LaneTurns {
  /** The ids of the latest responses, newest first. */
  #ids: readonly string[] = [];
  /** Whether the upstream has sent a response id for the latest request. */
  #isNamed = false;
  /** Whether the latest response began with `response.created`. */
  #wasAnnounced = false;
  /** The `sequence_number` that would follow the most recent terminal event. */
  #nextNumber = Number.NaN;

  /** Call before sending a request upstream. */
  begin(): void {
    this.#isNamed = false;
  }

  /**
   * Whether an event belongs to a finished response. Call it for each response event, in order. Mid-response, only
   * possible terminal events are parsed.
   */
  isLate(type: string, bytes: Buffer, isRunning: boolean): boolean {
    const isWithin = isRunning && this.#isNamed;
    if (isWithin && (type === TEXT_DELTA || !(LAST_TYPE.test(type) || ERROR_TYPE.test(type)))) return false;
    const event = EventFields.of(bytes);
    const id = responseIdOf(event);
    const isLate = isWithin ? this.#ids.indexOf(id) > 0 : this.#isOfEnded(type, id, event);
    if (!isLate && LAST_TYPE.test(type)) this.#nextNumber = numberOf(event) + 1;
    if (!isLate && !isWithin && id !== '') this.#name(id, type);
    return isLate;
  }

  #isOfEnded(type: string, id: string, event: EventFields | undefined): boolean {
    if (id !== '') return type !== 'response.created' && this.#ids.includes(id);
    // Any other error applies to the new request, or to the socket itself.
    if (ERROR_TYPE.test(type)) return numberOf(event) === this.#nextNumber && !event?.span('status');
    return this.#wasAnnounced && NEVER_FIRST.test(type);
  }

  #name(id: string, type: string): void {
    this.#ids = [id, ...this.#ids.slice(0, MAX_IDS - 1)];
    this.#isNamed = true;
    this.#wasAnnounced = type === 'response.created';
  }
}

function numberOf(event: EventFields | undefined): number {
  return Number.parseInt(event?.value('sequence_number').toString('latin1', 0, 16) ?? '', 10);
}
