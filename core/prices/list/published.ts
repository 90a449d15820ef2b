// The schema in which genai-prices (https://github.com/pydantic/genai-prices) publishes prices, limited to the fields
// that affect billing.
// Only its data is used: its library computes in floats, and is too slow and large for a sidecar.

export type MatchRule =
  | { readonly equals: string }
  | { readonly starts_with: string }
  | { readonly ends_with: string }
  | { readonly contains: string }
  | { readonly regex: string }
  | { readonly or: readonly MatchRule[] }
  | { readonly and: readonly MatchRule[] };

/** An amount in USD. A tier's price applies to the entire call if the input is longer than its `start`. */
export type PublishedAmount =
  | number
  | { readonly base: number; readonly tiers: readonly { readonly start: number; readonly price: number }[] };

/** Prices under keys such as `input_mtok`. An empty record means that the model is free. */
export type PublishedPrices = Readonly<Record<string, PublishedAmount>>;

/** When a price applies: from a UTC date onwards, or during a daily time range. */
export type Constraint =
  { readonly start_date: string } | { readonly start_time: string; readonly end_time: string };

export type ConditionalPrices = { readonly constraint?: Constraint; readonly prices: PublishedPrices };

export type PublishedModel = {
  readonly id: string;
  readonly match: MatchRule;
  readonly context_window?: number;
  /** If this is a list, the last entry whose constraint is met applies, or else the first entry. */
  readonly prices: PublishedPrices | readonly ConditionalPrices[];
  /**
   * Overrides individual `prices` for calls that match `when`. For each price key, the first matching variant applies.
   */
  readonly price_variants?: readonly (ConditionalPrices & {
    readonly when: Readonly<Record<string, string>>;
  })[];
};

export type PublishedProvider = {
  readonly id: string;
  /** Other providers whose models this provider resells. The other provider's prices apply. */
  readonly fallback_model_providers: readonly string[];
  /** The provider's models. The first entry that matches a name applies. */
  readonly models: readonly PublishedModel[];
};

/** Compiles a rule to a predicate on lowercase names. */
export function toMatcher(rule: MatchRule): (name: string) => boolean {
  if ('or' in rule || 'and' in rule) {
    const matchers = ('or' in rule ? rule.or : rule.and).map(toMatcher);
    const method = 'or' in rule ? 'some' : 'every';
    return (name) => matchers[method]((matches) => matches(name));
  }
  if ('regex' in rule) {
    let pattern: RegExp | undefined;
    return (name) => {
      pattern ??= new RegExp(rule.regex);
      return pattern.test(name);
    };
  }
  const text = String(Object.values(rule)[0]).toLowerCase();
  if ('equals' in rule) return (name) => name === text;
  if ('starts_with' in rule) return (name) => name.startsWith(text);
  return 'ends_with' in rule ? (name) => name.endsWith(text) : (name) => name.includes(text);
}

/** The literal names and name prefixes in a rule. */
export function spelledNames(rule: MatchRule): readonly string[] {
  if ('or' in rule) return rule.or.flatMap(spelledNames);
  if ('and' in rule) return rule.and.flatMap(spelledNames);
  if ('equals' in rule) return [rule.equals];
  if ('starts_with' in rule) return [rule.starts_with];
  return 'contains' in rule ? [rule.contains] : [];
}

/** Returns a model's standard prices as a list, even if they are published as a single entry. */
export function conditionalPrices({ prices }: PublishedModel): readonly ConditionalPrices[] {
  return Array.isArray(prices) ? prices : [{ prices: prices as PublishedPrices }];
}
