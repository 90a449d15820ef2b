// The body of a relayed request. It is streamed, and a copy is kept until the answer begins, to send it again.

import type { Readable, Writable } from 'node:stream';

/** The bytes that the copies of one relay may still take. */
export type Room = { freeBytes: number };

export class BufferedBody {
  readonly #source: Readable;
  readonly #room: Room;
  #pieces: Buffer[] | undefined = [];
  #isRead = false;

  constructor(source: Readable, room: Room) {
    this.#source = source;
    this.#room = room;
  }

  /** False after `drop`, and for a body that did not fit. */
  get isKept(): boolean {
    return this.#pieces !== undefined;
  }

  /** Sends the whole body, at the pace of `sink`. Nothing is read before the first call. */
  sendTo(sink: Writable): void {
    for (const piece of this.#pieces ?? []) sink.write(piece);
    this.#source.pipe(sink);
    if (!this.#isRead) this.#source.on('data', (piece: Buffer) => this.#keep(piece));
    this.#isRead = true;
  }

  drop(): void {
    for (const piece of this.#pieces ?? []) this.#room.freeBytes += costOf(piece);
    this.#pieces = undefined;
  }

  #keep(piece: Buffer): void {
    if (costOf(piece) > this.#room.freeBytes) this.drop();
    if (this.#pieces === undefined) return;
    this.#pieces.push(piece);
    this.#room.freeBytes -= costOf(piece);
  }
}

/** A tiny piece takes more memory than its bytes. */
function costOf(piece: Buffer): number {
  return piece.length + 128;
}
