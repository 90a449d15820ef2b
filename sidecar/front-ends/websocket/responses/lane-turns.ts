// Detects late events on a lane, which belong to a response that has already ended and not to the current turn.

import { LAST_TYPE } from '../../../protocol/openai/responses/tools/rewriter.ts';
import { EventFields, responseIdOf, TEXT_DELTA } from '../event-fields.ts';

export const ERROR_TYPE = /^(?:response\.)?error$/;

/** If a server sends `response.created`, these events can never be the first event of a response. */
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
   * Whether an event belongs to a finished response. Call it for each response event, in order. While a response is
   * running, an event is parsed only if it might end that response.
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
    // An error is late only if it continues the finished response's sequence numbers and has no status. Any other error
    // applies to the new request, or to the socket itself.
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
