// Caches the parsed documents of the last revision, since most revisions change only a few.

/** The number of characters to parse per step, which takes a few milliseconds. */
const CHARACTERS_PER_STEP = 4_096;

/** The cost of a cache lookup, expressed in parsed characters. */
const LOOKUP_CHARACTERS = 2;

/** Caches a pure function of a document's text. */
export class DocumentCache<Parsed extends object> {
  readonly #parse: (text: string) => Parsed;
  #known: ReadonlyMap<string, Parsed> = new Map();

  constructor(parse: (text: string) => Parsed) {
    this.#parse = parse;
  }

  /**
   * Maps each document to its parsed result, yielding between short steps. If only a few documents are new, one step is
   * enough. Cached documents that are not in `texts` are evicted.
   */
  *mapAll(texts: readonly string[]): Generator<undefined, Parsed[]> {
    const known = new Map<string, Parsed>();
    const all: Parsed[] = [];
    let characters = 0;
    for (const text of texts) {
      if (characters >= CHARACTERS_PER_STEP) {
        characters = 0;
        yield;
      }
      const before = this.#known.get(text);
      characters += before === undefined ? text.length : LOOKUP_CHARACTERS;
      const parsed = before ?? this.#parse(text);
      known.set(text, parsed);
      all.push(parsed);
    }
    this.#known = known;
    return all;
  }
}
