// Where a request says how long its answer may get, and how to make it say less.

import type { Splice } from '../json/body-splice.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { OutputField } from '../protocol.ts';
import { readCount } from './request-fields.ts';

type Place = Omit<Splice, 'inserted'>;

/** A field of a cap, and whether it says null: nothing. */
type Field = Place & { readonly name: string; readonly isNull: boolean };

const NONE: readonly Field[] = [];

const LOWER_N = 0x6e;

/**
 * Reads the fields of a cap, and is what they say as one. Where there are several, the provider may obey any. Whoever reads a request
 * sets what the rest of it says.
 */
export class OutputFields implements OutputField {
  answers = 1;
  least = 1;
  /** The field to add where there is none. */
  name = 'max_tokens';
  /** The place of the last brace of the body, behind another member. */
  closingBrace = 0;
  /** Where and within what the cap is added in place of that. */
  added: { readonly at: number; readonly before: string; readonly after: string } | undefined = undefined;
  /** The largest that was read; undefined while there is none. */
  tokens: number | undefined = undefined;
  private readonly scan: JsonScan;
  private fields = NONE;

  constructor(scan: JsonScan) {
    this.scan = scan;
  }

  /** Takes the value of one. */
  read(name = this.name): void {
    const isNull = this.scan.peek() === LOWER_N;
    const at = this.scan.pos;
    const tokens = readCount(this.scan);
    this.fields = [...this.fields, { name, isNull, at, removedBytes: this.scan.pos - at }];
    if (tokens !== undefined) this.tokens = Math.max(this.tokens ?? 0, tokens);
  }

  toSplices(tokens: number): readonly Splice[] {
    const said = this.fields.filter(({ isNull, name }) => !isNull || name === this.name);
    // A null beside a number stays: a model may refuse to be told twice.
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
