// Parses a tool's name into verbs and their objects. Servers order these freely: `send-draft-message`, `messages_send`.

/** Describes tool names by their words, which are separated by spaces. Nouns also match in the plural. */
export type NamePattern = {
  readonly verbs: string;
  /** The name needs one of these. If absent, the verb is enough. */
  readonly nouns?: string;
  /** Words which show that the verb acts on something else, as `link` does in `create_payment_link`. */
  readonly unless?: string;
};

/** Converts a name to snake case. */
export function toSnakeCase(name: string): string {
  return name.replaceAll(/[-._]+|(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase();
}

/** Splits a list of words, as in a `NamePattern`. */
export function wordsIn(list = ''): string[] {
  return list.match(/\S+/g) ?? [];
}

/** Verbs of tools that change nothing. */
const READ_VERBS = new Set(
  wordsIn(`get read fetch retrieve describe show find lookup inspect browse download explain analyze summarize
    validate verify estimate calculate simulate can is has navigate goto scrape crawl compare suggest diagnose discover
    whoami`),
);

/** Words that mark such a tool only at the start or the end of its name, because they are also nouns. */
const READ_WORDS = new Set(
  wordsIn('list search query view check count preview status history stats statistics log logs info details'),
);

/** Verbs that are rarely nouns. In `delete_post` and `create_reply`, they show that the other word is not the verb. */
const WRITE_VERBS = new Set(
  wordsIn(`create add insert make update edit modify set reset delete remove erase destroy purge cancel revoke
    send submit execute restore undo move copy rename accept decline mark save`),
);

/** Those `READ_WORDS` that are the verb of a name such as `slack_list_channels`. */
const LISTING_VERBS = new Set(wordsIn('list search query view check count'));

/** Verbs that change something, but are also nouns, or are rarer than `WRITE_VERBS`. */
const OTHER_WRITE_VERBS = new Set(
  wordsIn(`activate append apply approve archive assign attach ban block book build buy change clean clear clone close
    commit complete configure deactivate deploy detach disable dismiss drop empty enable exec export flush follow forward
    grant import install invite join kill launch leave lock manage merge order patch pause pay pin post prune publish
    push put rebuild refresh register reindex reject reorder replace reply rerun restart resume retry run schedule share
    sort start stop subscribe sync terminate toggle trash trigger truncate unsubscribe upload upsert wipe write`),
);

/** Phrases in which a listing verb is a noun, or means something else. */
const NOT_LISTING = /\b(?:check (?:in|out|off)|search index|query cache|list (?:item|entry))\b/;
/** Phrases that read, although their verb may write elsewhere, as in `open_ticket` and `resolve_incident`. */
const READ_PHRASE = /(?:^| )(?:(?:open|go to|visit) (?:url|link|page|webpage|website)|resolve \w+ id)$/;

/** Returns the words of a name that may be verbs that change something. `find_and_send` has two clauses. */
export function verbsOf(words: readonly string[]): string[] {
  return words
    .join(' ')
    .split(/ (?:and|or|then) /)
    .flatMap((clause) => verbsOfClause(wordsIn(clause)));
}

function verbsOfClause(words: readonly string[]): readonly string[] {
  const [first = '', last = ''] = [words[0], words.at(-1)];
  if (WRITE_VERBS.has(first)) return [first];
  if (READ_VERBS.has(first) || READ_VERBS.has(last)) return [];
  if (READ_PHRASE.test(words.join(' ')) && !words.some((word) => WRITE_VERBS.has(word))) return [];
  if (WRITE_VERBS.has(last) && last !== 'set')
    return words.some((word) => READ_VERBS.has(word)) ? [] : [last];
  return innerVerbsOf(words, first, last);
}

function innerVerbsOf(words: readonly string[], first: string, last: string): readonly string[] {
  const verb = words.find((word) => WRITE_VERBS.has(word) || READ_VERBS.has(word) || READ_WORDS.has(word));
  if (verb === undefined) return words;
  // `email_send_status` reads, but `atlas_create_access_list` does not.
  if (WRITE_VERBS.has(verb)) return verb === 'send' && READ_WORDS.has(last) ? [] : [verb];
  // `post_list` reads, although it starts with a word that may be a verb.
  return READ_WORDS.has(verb) && verb !== first && verb !== last ? verbsAround(words, verb) : [];
}

/** The word in the middle is the verb in `jira_search_issues`, and a noun in `drop_search_index`. */
function verbsAround(words: readonly string[], middle: string): readonly string[] {
  const at = words.indexOf(middle);
  // A plural at the end is what is listed, so the words before it describe it, as in `list_merge_requests`.
  const isPlural = /[^s]s$/.test(words.at(-1) ?? '');
  const verb = words.find(
    (word, index) => WRITE_VERBS.has(word) || (OTHER_WRITE_VERBS.has(word) && (index < at || !isPlural)),
  );
  const isListing = LISTING_VERBS.has(middle) && !NOT_LISTING.test(words.join(' '));
  if (verb === undefined) return isListing ? [] : words.slice(0, 1);
  // In `gitlab_merge_request_list_notes`, neither word is sure to be the verb. Such a name may write, but has no action.
  return isListing && !WRITE_VERBS.has(verb) ? words.slice(0, 1) : [verb];
}

/** A parsed name. `context` are words from outside the name, which can supply a noun but never the verb. */
type ParsedName = Readonly<Record<'words' | 'verbs' | 'context', readonly string[]>>;

/** Returns a function that tests whether a name matches the pattern. */
export function compileNamePattern({ verbs, nouns, unless }: NamePattern): (name: ParsedName) => boolean {
  const [verbSet, nounSet, unlessSet] = [new Set(wordsIn(verbs)), withPlurals(nouns), withPlurals(unless)];
  return (name) => {
    const verb = name.verbs.find((each) => verbSet.has(each));
    if (verb === undefined || name.words.some((word) => unlessSet.has(word))) return false;
    return (
      nouns === undefined ||
      [...name.words, ...name.context].some((word) => word !== verb && nounSet.has(word))
    );
  };
}

/** The nouns of a list, in the singular and the plural. */
export function withPlurals(list: string | undefined): ReadonlySet<string> {
  const toPlural = (noun: string): string =>
    `${noun.replace(/(?<=[^aeiou])y$/, 'ie').replace(/(?:ch|s)$/, '$&e')}s`;
  return new Set(wordsIn(list).flatMap((noun) => [noun, toPlural(noun)]));
}
