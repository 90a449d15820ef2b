// The sealed ids of one request or WebSocket: opens those that the caller sends, and seals those that it gets.

import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import { detached } from '../../../transport/http1/fields.ts';
import type { Located } from './field-search.ts';
import { type IdSeal, SEALED_KIND } from './id-seal.ts';
import { JsonPosition } from './json-position.ts';
import { SEALED_FIELDS } from './references.ts';

/** LiteLLM's ids are long, and in base64. Like `FieldSearch`, this finds the end of a name first. */
const VALUE = new RegExp(`"(?=\\s*:)(?<="(${SEALED_FIELDS})")\\s*:\\s*"([\\w=+/-]{1,1024})(?=")`, 'g');

/** The number of ids that are remembered. A request has a few, and a WebSocket gets one for each response. */
const MAX_IDS = 1_024;

/** Where a message has the object that it is about: at its top, or in one of these fields of an event. */
const OWN_PATHS = ['', 'response', 'interaction'];
/** These fields hold a caller's or a model's own data, in which nothing is an id of the provider. */
const DATA_FIELDS = new Set(['args', 'arguments', 'input', 'metadata', 'parameters', 'result', 'schema']);

/** Where Anthropic's responses and events name a file that code has written. Any other `file_id` is one of the request's. */
const GENERATED_FILE_PATHS = ['content,content,content', 'content_block,content,content'];

/** The field that is added beside a sealed id, with the provider's own. */
const PLAIN_ID_FIELD = 'upstream_id';

export class SealedIds {
  readonly #seal: IdSeal;
  readonly #user: string;
  readonly #mayCreate: boolean;
  /**
   * The caller's name for each id of the provider. An id that the caller sent in plain form stays plain, so that an
   * older object keeps its id.
   */
  readonly #names = new BoundedMap<string>(MAX_IDS);
  #isNextCreated = false;
  #showsPlainId = false;

  /** Unless `mayCreate` is true, only ids that arrived sealed are sealed again. */
  constructor(seal: IdSeal, user: string, mayCreate: boolean) {
    this.#seal = seal;
    this.#user = user;
    this.#mayCreate = mayCreate;
  }

  /** Returns the provider's id. An id that is sealed to another user stays as it is, so the provider does not find it. */
  open(name: string): string {
    const id = this.#seal.open(name, this.#user) ?? name;
    if (id !== name || SEALED_KIND.test(id)) this.#names.setNewest(detached(id), detached(name));
    return id;
  }

  /** Returns the body with these ids opened; the same buffer if none was sealed. */
  openIn(body: Buffer, ids: readonly Located[]): Buffer {
    const pieces: Buffer[] = [];
    let at = 0;
    for (const { id: name, from, to } of ids) {
      const id = this.open(name);
      if (id === name) continue;
      pieces.push(body.subarray(at, from), Buffer.from(JSON.stringify(id)));
      at = to;
    }
    return at === 0 ? body : Buffer.concat([...pieces, body.subarray(at)]);
  }

  /** Returns the caller's name for an id of the provider. */
  seal(id: string): string {
    const name = this.#names.get(id) ?? (this.#mayCreate ? this.#seal.seal(id, this.#user) : id);
    this.#names.setNewest(detached(id), name);
    return name;
  }

  /**
   * Declares that the response describes a new object, whose id is sealed whatever its form. With `showsPlainId`, the
   * caller also gets the provider's id, which is the one that the provider's webhooks carry.
   */
  expectCreated(showsPlainId: boolean): void {
    this.#isNextCreated = true;
    this.#showsPlainId = showsPlainId;
  }

  /** Returns JSON text of the provider with its ids of these kinds sealed; the same buffer if it has none. */
  sealIn(message: Buffer, kinds = SEALED_KIND): Buffer {
    const pieces: Buffer[] = [];
    const position = new JsonPosition(message);
    let at = 0;
    for (const { 0: whole, 1: field = '', 2: id = '', index } of message.toString('latin1').matchAll(VALUE)) {
      const text = this.#toText(field, id, kinds, () => position.pathAt(index));
      if (text === id) continue;
      const end = index + whole.length;
      pieces.push(message.subarray(at, end - id.length), Buffer.from(text, 'latin1'));
      at = end;
    }
    return at === 0 ? message : Buffer.concat([...pieces, message.subarray(at)]);
  }

  /** Returns what the caller gets between the quotes of a value. Most values need no path, which takes time to find. */
  #toText(field: string, id: string, kinds: RegExp, toPath: () => readonly string[]): string {
    const mayBeOwn = field === 'id' && (this.#isNextCreated || this.#showsPlainId);
    if (mayBeOwn && OWN_PATHS.includes(toPath().join())) {
      this.#isNextCreated = false;
      const name = this.seal(id);
      return this.#showsPlainId && name !== id ? `${name}","${PLAIN_ID_FIELD}":"${id}` : name;
    }
    if (field === 'file_id' && GENERATED_FILE_PATHS.includes(toPath().join())) return this.seal(id);
    const isId = this.#names.has(id) || (kinds.test(id) && !toPath().some((name) => DATA_FIELDS.has(name)));
    return isId ? this.seal(id) : id;
  }
}
