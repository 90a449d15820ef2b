// Tells the events of a lane's turn from late ones: what the upstream sends for a response that has ended.

import { LAST_TYPE } from '../../../protocol/openai/responses/tools/rewriter.ts';
import { EventFields, responseIdOf, TEXT_DELTA } from '../event-fields.ts';

export const ERROR_TYPE = /^(?:response\.)?error$/;

/** Events that cannot be the first of a response whose server announces it. */
const NEVER_FIRST = /\.(?:added|delta|done)$/;

const MAX_IDS = 16;

export class LaneTurns {
  /** The ids of the latest responses, newest first. */
  #ids: readonly string[] = [];
  /** The upstream has named the response to the latest request. */
  #isNamed = false;
  /** The latest response began with `response.created`. */
  #wasAnnounced = false;
  /** The `sequence_number` that would follow the latest last event. */
  #nextNumber = Number.NaN;

  /** A request goes to the upstream. */
  begin(): void {
    this.#isNamed = false;
  }

  /** Called for each event of an answer, in order. Within a response only those that could end it are read. */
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
    // Any other error rejects the new request, or is about the socket.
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
