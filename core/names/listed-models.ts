// The models in the built-in price list, under the names that requests use for them.

import { BoundedMap } from '../common/bounded-map.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import { BUILT_IN, catalogModelNames, PriceList } from '../prices/list/price-list.ts';
import { bedrockNames, undated } from '../prices/model-names.ts';
import { nearestGlob } from './nearest-glob.ts';

/**
 * The result of looking up a glob in the price list. `meant` is a similar glob that matches a model, if there is one.
 */
export type ModelLookup =
  { readonly kind: 'listed' } | { readonly kind: 'unlisted'; readonly meant: string | undefined };

/** The cache is bounded because the globs come from user policies. */
const MAX_REMEMBERED = 4_096;

/** Looks up globs in the price list, which is parsed lazily on the first lookup. */
export class ListedModels {
  readonly #lookups = new BoundedMap<ModelLookup>(MAX_REMEMBERED);
  #names: readonly string[] | undefined;
  #catalogNames: readonly string[] | undefined;

  lookUp(glob: string): ModelLookup {
    const lookup = this.#lookups.get(glob) ?? this.#search(glob);
    this.#lookups.set(glob, lookup);
    return lookup;
  }

  #search(glob: string): ModelLookup {
    this.#names ??= new PriceList(BUILT_IN).allNames();
    const names = this.#names;
    const forms = formsOf(glob);
    const isAmong = (known: readonly string[]): boolean =>
      forms.some((form) => known.some((name) => matchesGlob(form, name)));
    if (isAmong(names)) return { kind: 'listed' };
    // The catalog has thousands of names, so it is not searched for suggestions.
    this.#catalogNames ??= catalogModelNames();
    if (isAmong(this.#catalogNames)) return { kind: 'listed' };
    // A bare family name such as `opus` only needs wildcards added.
    const isFamily = names.some((name) => name.includes(`${glob}-`) && name.split(/[-/.]/).includes(glob));
    return { kind: 'unlisted', meant: isFamily ? `*${glob}*` : nearestGlob(glob, names) };
  }
}

/**
 * Returns the glob, plus variants without the prefixes and suffixes that requests add to a listed model name. These are
 * a date, a Bedrock geographic prefix and revision, an OpenRouter variant, and the owner of a fine-tuned model. Names
 * in the price list are lowercase.
 */
function formsOf(glob: string): string[] {
  const lower = glob.toLowerCase();
  const base = lower
    .replace(/^(?:ft:|models\/|(?:global|us|us-gov|eu|apac|jp|au|ca|in|\*)\.)/, '')
    .replace(/(?:-v\d+)?:.*|@.*/, '');
  return [lower, base, undated(base), undated(base.replace(/-?\*$/, '')), ...bedrockNames(lower)];
}
