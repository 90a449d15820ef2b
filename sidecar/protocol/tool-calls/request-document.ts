// A request body that can be edited field by field. Unchanged fields and list items keep their bytes.

import { isMap, parseExactly } from '../json/json.ts';
import { scanAgain } from '../json/json-outline.ts';
import { JsonScan } from '../json/json-scan.ts';

const OPEN_ARRAY = 0x5b;

export class RequestDocument {
  readonly #body: Buffer;
  readonly #fields = new Map<string, Buffer>();
  readonly #values = new Map<string, unknown>();
  readonly #sources = new WeakMap<object, Buffer>();
  #isChanged = false;

  /** `body` is a JSON object that its endpoint has already parsed. */
  constructor(body: Buffer) {
    this.#body = body;
    const scan = scanAgain(body);
    scan.enterObject();
    for (let start = scan.pos; scan.nextKey(); start = scan.pos) {
      const name = parseExactly(body.toString('utf8', body.indexOf('"', start), scan.pos - 1));
      this.#fields.set(String(name), takeValue(scan));
    }
  }

  /** Returns undefined if the field is absent. Do not mutate the result. */
  get(name: string): unknown {
    const bytes = this.#fields.get(name);
    if (bytes !== undefined && !this.#values.has(name)) this.#values.set(name, this.#parse(bytes));
    return this.#values.get(name);
  }

  /** Undefined removes the field. The same value, or a list of the same items, changes nothing. */
  set(name: string, value: unknown): void {
    if (isSame(this.get(name), value)) return;
    this.#isChanged = true;
    this.#values.set(name, value);
    if (value === undefined) this.#fields.delete(name);
    else this.#fields.set(name, this.#write(value));
  }

  /** Returns the original buffer if nothing was changed. */
  toBytes(): Buffer {
    if (!this.#isChanged) return this.#body;
    const fields = Array.from(this.#fields, ([name, value]) => [
      Buffer.from(`${JSON.stringify(name)}:`),
      value,
    ]);
    return enclose('{', fields, '}');
  }

  #parse(bytes: Buffer): unknown {
    if (bytes[0] !== OPEN_ARRAY) return parseExactly(bytes.toString());
    const scan = new JsonScan(bytes);
    const items: unknown[] = [];
    scan.enterArray();
    while (scan.nextItem()) {
      const source = takeValue(scan);
      const parsed = parseExactly(source.toString());
      // Keep the bytes of an item that only a lenient server can parse.
      const item = parsed === undefined ? {} : parsed;
      if (isMap(item)) this.#sources.set(item, source);
      items.push(item);
    }
    return items;
  }

  #write(value: unknown): Buffer {
    if (Array.isArray(value))
      return enclose(
        '[',
        value.map((item) => [this.#write(item)]),
        ']',
      );
    return (isMap(value) && this.#sources.get(value)) || Buffer.from(JSON.stringify(value));
  }
}

function takeValue(scan: JsonScan): Buffer {
  scan.peek();
  const start = scan.pos;
  scan.skip();
  return scan.bytes.subarray(start, scan.pos);
}

/** The same value, or lists of the same items. */
export function isSame(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

function enclose(open: string, members: readonly Buffer[][], close: string): Buffer {
  const comma = Buffer.from(',');
  const inner = members.flatMap((member) => [comma, ...member]).slice(1);
  return Buffer.concat([Buffer.from(open), ...inner, Buffer.from(close)]);
}
