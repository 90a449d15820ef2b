// Reads a request's output cap, and builds the edits that lower it.

import type { Splice } from '../json/body-splice.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { OutputField } from '../protocol.ts';
import { readCount } from './request-fields.ts';

type ByteRange = Omit<Splice, 'inserted'>;

/** A field with a cap. A null value means no cap. */
type Field = ByteRange & { readonly name: string; readonly isNull: boolean };

const NONE: readonly Field[] = [];

const LOWER_N = 0x6e;

/**
 * Reads all fields that set the output cap, and combines them. If there are several, the provider may obey any. The
 * request's parser sets the public properties.
 */
export class OutputFields implements OutputField {
  answers = 1;
  least = 1;
  /** The field to add if the request has none. */
  name = 'max_tokens';
  /** The offset of the body's closing brace, which follows another member. */
  closingBrace = 0;
  /** Where to add the cap instead of at `closingBrace`, and the text around it. */
  added: { readonly at: number; readonly before: string; readonly after: string } | undefined = undefined;
  /** The largest cap read so far; undefined if there is none. */
  tokens: number | undefined = undefined;
  private readonly scan: JsonScan;
  private fields = NONE;

  constructor(scan: JsonScan) {
    this.scan = scan;
  }

  /** Consumes the value of one cap field. */
  read(name = this.name): void {
    const isNull = this.scan.peek() === LOWER_N;
    const at = this.scan.pos;
    const tokens = readCount(this.scan);
    this.fields = [...this.fields, { name, isNull, at, removedBytes: this.scan.pos - at }];
    if (tokens !== undefined) this.tokens = Math.max(this.tokens ?? 0, tokens);
  }

  toSplices(tokens: number): readonly Splice[] {
    const said = this.fields.filter(({ isNull, name }) => !isNull || name === this.name);
    // A null next to a number stays null, because a model may reject a request with two caps.
    const given = said.filter(({ isNull }) => !isNull);
    if (said.length === 0) {
      const { at, before, after } = this.added ?? {
        at: this.closingBrace,
        before: `,"${this.name}":`,
        after: '',
      };
      return [{ at, removedBytes: 0, inserted: `${before}${tokens}${after}` }];
    }
    return (given.length > 0 ? given : said).map(({ at, removedBytes }) => ({
      ...{ at, removedBytes },
      inserted: String(tokens),
    }));
  }
}
