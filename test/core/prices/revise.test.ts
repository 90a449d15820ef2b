import { describe, expect, test } from 'vitest';
import { PriceBook } from '../../../core/prices/list/price-book.ts';
import { BUILT_IN, PriceList, type PublishedData } from '../../../core/prices/list/price-list.ts';
import { conditionalPrices, type PublishedModel } from '../../../core/prices/list/published.ts';
import { type Revision, revisePrices } from '../../../core/prices/list/revise.ts';
import { inputDollars, priceOf, publishedFile, publishedModel, TODAY_MS } from '../../prices.ts';

const SONNET = 'claude-sonnet-4-5';
const costing = (input: number) => ({
  input_mtok: input,
  output_mtok: 15,
  cache_read_mtok: 0.3,
  web_searches_kcount: 10,
});

/** Returns Anthropic's models with `fields` overridden in Sonnet 4.5 (which costs $3), and with `first` prepended. */
function fileWith(fields: object | undefined, ...first: object[]): object[] {
  return publishedFile('anthropic', (models) => [
    ...first,
    ...models.flatMap((model) => (model.id === SONNET ? (fields ? { ...model, ...fields } : []) : model)),
  ]);
}

const NEW_YEAR_MS = Date.parse('2027-01-01');

function withoutRise(models: readonly PublishedModel[]): object[] {
  return models.map((model) =>
    model.id === 'gemini-3.8-flash' ? { ...model, prices: conditionalPrices(model)[0]?.prices } : model,
  );
}

function run(file: unknown, current = BUILT_IN): Revision {
  const steps = revisePrices(current, file, TODAY_MS);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

function revise(file: unknown, current = BUILT_IN) {
  const revision = run(file, current);
  if (revision.kind === 'refused') throw new Error(revision.problem);
  const data: PublishedData = {
    ...BUILT_IN,
    provider: (id) => revision.providers.find((each) => each.id === id),
  };
  const book = new PriceBook(new PriceList(data));
  const changes = revision.changes.filter(({ model }) => !model.endsWith('/*'));
  return { data, book, changes, dollars: (model: string) => inputDollars(priceOf(book, model)) };
}

describe('a published price file', () => {
  test('changes nothing if it equals the current prices, in format versions 2 and 3', () => {
    const providers = fileWith({});
    expect([revise(providers).changes, revise({ units: {}, providers }).changes]).toEqual([[], []]);
  });

  test('changes a price, adds a model, and reports both', () => {
    const prices = [{ prices: costing(4) }, { constraint: { start_date: '2027-02-01' }, prices: costing(6) }];
    const { changes, dollars, book } = revise(
      fileWith({ prices }, publishedModel('claude-sonnet-9', costing(2))),
    );
    expect(changes).toEqual([
      { model: 'anthropic/claude-sonnet-9', kind: 'added', detail: '$2 / $15' },
      {
        model: `anthropic/${SONNET}`,
        kind: 'changed',
        detail: '$3 / $15 -> $4 / $15, from 2027-02-01 $6 / $15',
      },
    ]);
    expect([dollars(SONNET), dollars('claude-sonnet-9'), dollars('gpt-5')]).toEqual([4, 2, 1.25]);
    expect(inputDollars(book.find(SONNET)?.at(Date.parse('2027-02-01')))).toBe(6);
  });

  test('cancels an announced price increase if new models in the file show that the file is more recent', () => {
    const file = publishedFile('google', (models) => [
      publishedModel('gemini-3.9-flash', costing(1)),
      ...withoutRise(models),
    ]);
    expect(inputDollars(revise(file).book.find('gemini-3.8-flash')?.at(NEW_YEAR_MS))).toBe(0.75);
  });

  test('adds a seller-specific entry even if the entry has no search price', () => {
    const entry = publishedModel('gpt-5.4', { input_mtok: 2.75, output_mtok: 16.5, cache_read_mtok: 0.275 });
    const { book } = revise(publishedFile('azure', (models) => [entry, ...models]));
    expect(inputDollars(priceOf(book, 'gpt-5.4', 'azure'))).toBe(2.75);
  });

  test('gives a new model the tiers and the surcharge of its predecessor', () => {
    const file = publishedFile('google', (models) => [
      publishedModel('gemini-3.9-flash', costing(1)),
      ...models,
    ]);
    const price = priceOf(revise(file).book, 'gemini-3.9-flash', 'vertex');
    expect([inputDollars(price), price?.tiers.get('priority')?.inputMicrosPerMTok]).toEqual([1, 1_800_000]);
    expect(price).toMatchObject({ regionalSurchargePercent: 10, maxOutputTokens: undefined });
  });
});

describe('a model keeps its price, with a warning,', () => {
  const later = (prices: object) => [
    { prices: costing(3) },
    { constraint: { start_date: '2027-06-01' }, prices },
  ];

  test.each<[string, object | undefined, string]>([
    ['if it is removed', undefined, 'no longer listed'],
    [
      'if its price falls below a tenth',
      { prices: costing(0.29) },
      'or lower than the known price (published: $0.29 / $15)',
    ],
    ['if its price rises more than tenfold', { prices: costing(31) }, 'price for input'],
    ['if a future price falls below a tenth', { prices: later(costing(0.01)) }, 'price for input'],
    ['if a future price is zero', { prices: later({}) }, 'price for input'],
    [
      'if it is free now but not later',
      { prices: [{ prices: {} }, later(costing(3))[1]] },
      'price for input',
    ],
    ['if it loses its search price', { prices: { input_mtok: 3, output_mtok: 15 } }, 'price for searches'],
    ['if cache writes become free', { prices: { ...costing(3), cache_write_mtok: 0 } }, 'cache writes'],
    ['if its match rule covers every dated name', { match: { contains: '-2025' } }, 'every model name'],
    ['if it loses its output price', { prices: { input_mtok: 3 } }, 'price for output'],
    [
      'if a long-context price falls below a tenth',
      { prices: { ...costing(3), input_mtok: { base: 3, tiers: [{ start: 9, price: 0 }] } } },
      'price for input',
    ],
    [
      'if a tier price falls below a tenth',
      { price_variants: [{ when: { service_tier: 'flex' }, prices: costing(0) }] },
      'price for input',
    ],
    [
      'if it has an unknown price field',
      { prices: { ...costing(4), thinking_mtok: 9 } },
      'thinking_mtok is not supported',
    ],
    [
      'if it has an unknown condition',
      { prices: [{ constraint: { weekday: 1 }, prices: costing(4) }] },
      'unsupported constraint',
    ],
    ['if its pattern could be slow', { match: { regex: '^(a+)+$' }, prices: costing(4) }, 'could be slow'],
    ['if its pattern is invalid', { match: { regex: '(' }, prices: costing(4) }, 'pattern is invalid'],
    ['if its rule matches any name', { match: { regex: '.' }, prices: costing(4) }, 'every model name'],
  ])('%s', (_rule, fields, why) => {
    const { changes, dollars } = revise(fileWith(fields));
    expect(changes).toEqual([
      { model: `anthropic/${SONNET}`, kind: 'refused', detail: expect.stringContaining(why) },
    ]);
    expect(dollars(SONNET)).toBe(3);
  });

  test("if a new, cheaper entry shadows the model's name, even after the next update", () => {
    const file = fileWith({}, { id: 'house', match: { starts_with: SONNET }, prices: costing(0.01) });
    const first = revise(file);
    expect(first.changes).toContainEqual(
      expect.objectContaining({ model: 'anthropic/house', kind: 'refused' }),
    );
    expect([first.dollars(SONNET), revise(file, first.data).dollars(SONNET)]).toEqual([3, 3]);
  });

  test("if a seller's new entry would shadow the vendor's entry", () => {
    const file = publishedFile('azure', (models) => [publishedModel('gpt-5.4', costing(0.0025)), ...models]);
    const { book, changes } = revise(file);
    expect([changes[0]?.kind, inputDollars(priceOf(book, 'gpt-5.4', 'azure'))]).toEqual(['refused', 2.5]);
  });

  test('if its announced price increase is missing', () => {
    const { book, changes } = revise(publishedFile('google', withoutRise));
    const dollars = inputDollars(book.find('gemini-3.8-flash')?.at(NEW_YEAR_MS));
    expect([changes[0]?.kind, dollars]).toEqual(['refused', 1.5]);
  });

  test('if successive updates would lower it below a tenth of the built-in price', () => {
    const first = revise(fileWith({ prices: { ...costing(0.7), cache_write_mtok: 3 } }));
    expect([
      first.dollars(SONNET),
      revise(fileWith({ prices: { ...costing(0.2), cache_write_mtok: 3 } }), first.data).dollars(SONNET),
    ]).toEqual([0.7, 0.7]);
  });
});

test.each([
  ['claude-opus-9', costing(0.001)],
  ['claude-opus-9', { input_mtok: 5 }],
  ['claude-nova-1', {}],
  ['claude-opus-9', costing(750_000)],
])(
  "the new model %s keeps its guessed price when the published price %j is an outlier in the model's family",
  (name, prices) => {
    const { changes, dollars } = revise(fileWith({}, publishedModel(name, prices)));
    expect([changes[0]?.kind, dollars(name)]).toEqual(['refused', undefined]);
  },
);

test.each<[string, unknown, string]>([
  ['is not a list', { models: {} }, 'expected a list of providers'],
  ['is empty', [], 'none of the expected providers'],
  [
    'has a negative price',
    fileWith({ prices: costing(-1) }),
    `anthropic/${SONNET}: input_mtok must be an amount`,
  ],
  [
    'has a price given as a string',
    fileWith({ prices: { input_mtok: '3' } }),
    'input_mtok must be an amount',
  ],
  ['has a model without prices', fileWith({ prices: undefined }), 'prices must be an object'],
  [
    'has an invalid date',
    fileWith({ prices: [{ constraint: { start_date: '2027-13-01' }, prices: {} }] }),
    'date',
  ],
  ['contains terminal escape sequences', fileWith({ id: '\u001b[2J' }), 'plain characters'],
  [
    'has all prices in another unit',
    publishedFile('anthropic', (models) => models.map((model) => ({ ...model, prices: costing(3e-6) }))),
    'more than 10 times too high or too low',
  ],
  [
    'has all prices reduced to an eighth',
    JSON.parse(JSON.stringify(fileWith({})), (key, value) =>
      typeof value === 'number' && /_mtok$|^base$|^price$/.test(key) ? value / 8 : value,
    ),
    'would cost less than half',
  ],
  [
    'is older than the current prices',
    publishedFile('openai', (models) => models.map((model) => ({ ...model, price_variants: [] }))),
    'older than the active prices',
  ],
])('a file that %s is rejected entirely', (_what, file, problem) => {
  expect(run(file)).toEqual({ kind: 'refused', problem: expect.stringContaining(problem) });
});
