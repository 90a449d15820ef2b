// What the documents of the last revision were parsed to. Most revisions change few of them.

/** A few milliseconds of parsing. */
const CHARACTERS_AT_ONCE = 4_096;

/** Looking a document up takes about as long as parsing so many characters. */
const LOOKUP_CHARACTERS = 2;

/** Caches a pure function of a document's text. */
export class DocumentCache<Parsed extends object> {
  readonly #parse: (text: string) => Parsed;
  #known: ReadonlyMap<string, Parsed> = new Map();

  constructor(parse: (text: string) => Parsed) {
    this.#parse = parse;
  }

  /** The result for each text, in short steps. Few new texts take one step. Forgets all other texts. */
  *mapAll(texts: readonly string[]): Generator<undefined, Parsed[]> {
    const known = new Map<string, Parsed>();
    const all: Parsed[] = [];
    let characters = 0;
    for (const text of texts) {
      if (characters >= CHARACTERS_AT_ONCE) {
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
