// Reads a request's output cap, and builds the edits that lower it.

import type { Splice } from '../json/body-splice.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { OutputField } from '../protocol.ts';
import { readCount } from './request-fields.ts';

type ByteRange = Omit<Splice, 'inserted'>;

/** A field with a cap. A null value means no cap. */
type Field = ByteRange & {
  readonly name: string;
  readonly isNull: boolean;
  /**
   * The most tokens that a server might generate for this value. Some servers treat a string, or a number below 1, as
   * no limit.
   */
  readonly most: number;
};

const NONE: readonly Field[] = [];

const LOWER_N = 0x6e;

/**
 * Reads all fields that set the output cap, and combines them. If there are several, the provider may honor any of
 * them. The request's parser sets the public properties.
 */
export class OutputFields implements OutputField {
  answers = 1;
  least = 1;
  /** The field to add if the request has none. */
  name = 'max_tokens';
  /** The offset of the body's closing brace. The body must have at least one member. */
  closingBrace = 0;
  /** Where to add the cap instead of at `closingBrace`, and the text around it. */
  added: { readonly at: number; readonly before: string; readonly after: string } | undefined = undefined;
  /**
   * The name of an alternative cap field. Some servers honor only this field. Undefined if the API has a single cap
   * field.
   */
  secondName: string | undefined = undefined;
  private readonly scan: JsonScan;
  private fields = NONE;
  private overrides = NONE;
  private largest: number | undefined = undefined;
  private largestOverride = 0;

  constructor(scan: JsonScan) {
    this.scan = scan;
  }

  /** The largest cap read so far; undefined if there is none. */
  get tokens(): number | undefined {
    return this.largest === undefined ? undefined : Math.max(this.largest, this.largestOverride);
  }

  get hasOverride(): boolean {
    return this.overrides.length > 0;
  }

  get hasOpenField(): boolean {
    return this.fields.some(isOpen) || this.overrides.some(isOpen);
  }

  /** Consumes the value of one cap field. */
  read(name = this.name): void {
    const [field, tokens] = this.readField(name);
    this.fields = [...this.fields, field];
    if (tokens !== undefined) this.largest = Math.max(this.largest ?? 0, tokens);
  }

  /**
   * Consumes a nonstandard cap field. One server prefers it to the standard fields, and other servers ignore it. It can
   * only raise the cap.
   */
  readOverride(name: string): void {
    const [field, tokens = 0] = this.readField(name);
    if (!field.isNull) this.overrides = [...this.overrides, field];
    this.largestOverride = Math.max(this.largestOverride, tokens);
  }

  toSplices(tokens: number): readonly Splice[] {
    const written = this.writtenFields();
    const lowered = [...written, ...this.overrides]
      .filter(({ most }) => most > tokens)
      .map((field) => toValueSplice(field, tokens));
    return written.length > 0 ? lowered : [...lowered, this.toAddition(this.name, tokens)];
  }

  toSecondCap(tokens: number): Splice | undefined {
    const { secondName } = this;
    if (secondName === undefined) return undefined;
    const written = this.writtenFields();
    const isSecond = ({ name }: { readonly name: string }): boolean => name === secondName;
    if (written.length > 0 ? written.some(isSecond) : this.name === secondName) return undefined;
    const nullField = this.fields.find(isSecond);
    return nullField === undefined ? this.toAddition(secondName, tokens) : toValueSplice(nullField, tokens);
  }

  private readField(name: string): [Field, tokens: number | undefined] {
    const first = this.scan.peek();
    const at = this.scan.pos;
    const tokens = readCount(this.scan);
    const isObeyed =
      tokens !== undefined && Number(this.scan.bytes.toString('latin1', at, this.scan.pos)) >= 1;
    const most = isObeyed ? tokens : Number.POSITIVE_INFINITY;
    return [{ name, isNull: first === LOWER_N, most, at, removedBytes: this.scan.pos - at }, tokens];
  }

  /**
   * Returns the fields to overwrite with a new cap. If one field has a number, null fields stay null, because a model
   * may reject a request with two caps.
   */
  private writtenFields(): readonly Field[] {
    const given = this.fields.filter(({ isNull }) => !isNull);
    return given.length > 0 ? given : this.fields.filter(({ name }) => name === this.name);
  }

  private toAddition(name: string, tokens: number): Splice {
    const { at, before, after } = this.added ?? { at: this.closingBrace, before: `,"${name}":`, after: '' };
    return { at, removedBytes: 0, inserted: `${before}${tokens}${after}` };
  }
}

function isOpen({ isNull, most }: Field): boolean {
  return !isNull && most === Number.POSITIVE_INFINITY;
}

function toValueSplice({ at, removedBytes }: Field, tokens: number): Splice {
  return { at, removedBytes, inserted: String(tokens) };
}
