// Building blocks of the policy schema: scalars, lists, and functions that turn them into fields. Each has a `form`, a
// noun phrase that completes the messages "must be ..." and "is required: specify ...". `title` is its name in the
// field reference. The functional variant of the schema library is used because it needs half the memory of the
// method-based variant.

import * as z from 'zod/mini';
import { KEY_PARTS } from '../call/call.ts';
import { CUSTOM_PART } from '../call/custom-parts.ts';
import { DURATION_FORM, DURATION_PATTERN } from './value/duration.ts';

/** The longest list in a policy, so that validating a whole policy stays cheap. */
const MAX_ITEMS = 32;

/**
 * A string of 1 to `maxLength` characters that matches `pattern`. Longer strings are not tested against the pattern.
 * Editors and API servers show `patternErrorMessage`, because the pattern itself is hard to read.
 */
export function text(form: string, maxLength: number, pattern: RegExp) {
  return z
    .string({ error: form })
    .check(
      z.minLength(1, { error: form, abort: true }),
      z.maxLength(maxLength, { error: `at most ${maxLength} characters long`, abort: true }),
      z.regex(pattern, { error: form }),
      z.meta({ patternErrorMessage: `must be ${form}` }),
    );
}

/** One line of free text. */
export function line(maxLength: number) {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it excludes.
  return text('one line of text', maxLength, /^[^\x00-\x1f\x7f]+$/).check(z.meta({ title: 'text' }));
}

/** An integer between `min` and `max`, inclusive. */
export function integer(min: number, max: number) {
  const error = `an integer from ${min} to ${max}`;
  return z.int({ error }).check(z.minimum(min, { error }), z.maximum(max, { error }));
}

/** A list of `min` to `max` items. `what` is the plural noun for the items. */
export function list<Item extends z.ZodMiniType>(item: Item, what: string, min: number, max = MAX_ITEMS) {
  const error = `a list of ${min} to ${max} ${what}`;
  return z.array(item, { error }).check(z.minLength(min, { error }), z.maxLength(max, { error }));
}

/** A DNS-1123 label. */
export const label = text(
  'a name of at most 63 lower-case letters, digits and dashes, such as tokens-per-user',
  63,
  /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/,
).check(z.meta({ title: 'name' }));

const DNS_NAME = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;

/** A DNS-1123 subdomain. */
export const subdomain = text(
  'a name of lower-case letters, digits, dashes and dots, such as code-review',
  253,
  DNS_NAME,
).check(z.meta({ title: 'name' }));

export const DOMAIN_FORM =
  'a lower-case domain such as example.com, without a scheme, "@" or wildcard (subdomains are included)';

/** A domain name or an IPv4 address. */
export const domain = text(DOMAIN_FORM, 253, DNS_NAME).check(z.meta({ title: 'domain' }));

/** The key of a label. */
export const labelKey = text(
  'a label key such as app or example.com/app',
  317,
  /^([a-z0-9]([-a-z0-9.]*[a-z0-9])?\/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$/,
).check(z.meta({ title: 'label key' }));

const labelValueForm = 'a label value of letters, digits, dashes, dots and underscores';

/** The value of a label; it may be empty. */
export const labelValue = z
  .string({ error: 'a quoted string' })
  .check(
    z.maxLength(63, { error: 'at most 63 characters long', abort: true }),
    z.regex(/^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$/, { error: labelValueForm }),
    z.meta({ title: 'label value', patternErrorMessage: `must be ${labelValueForm}` }),
  );

/** Kubernetes labels. */
export const labels = z.record(labelKey, labelValue, { error: 'a map of strings' }).check(
  z.refine((map) => Object.keys(map).length <= MAX_ITEMS, { error: `a map of at most ${MAX_ITEMS} labels` }),
  z.meta({ title: 'labels', maxProperties: MAX_ITEMS }),
);

/** Kubernetes annotations. Each may be up to 256 KiB, which is the API server's limit for all annotations combined. */
export const annotations = z.record(
  z.string(),
  z
    .string({ error: 'a quoted string' })
    .check(z.maxLength(262_144, { error: 'at most 262144 characters long' })),
  { error: 'a map of strings' },
);

/** A Gateway API duration. */
export const duration = text(DURATION_FORM, 28, DURATION_PATTERN).check(z.meta({ title: 'duration' }));

/** A time in RFC 3339. */
export const time = text(
  'a timestamp with a time zone, such as 2027-01-31T18:00:00Z',
  35,
  /^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?(Z|[+-][0-9]{2}:[0-9]{2})$/,
).check(z.meta({ title: 'time' }));

const customForm = 'label:NAME, claim:NAME or tag:NAME (tag names must be lower case), such as label:team';

/** A label, a claim or a tag. */
export const customPart = text(customForm, 69, CUSTOM_PART);

/** A fixed or custom key part. Editors offer `examples` as completions. */
export const keyPart = text(
  `one of ${KEY_PARTS.join(', ')}, ${customForm}`,
  69,
  new RegExp(`^(${KEY_PARTS.join('|')})$|${CUSTOM_PART.source}`),
).check(z.meta({ title: 'key part', examples: [...KEY_PARTS] }));

/** A map with 1 to 8 entries, keyed by key part. `title` describes the map. */
export function byPart<Value extends z.ZodMiniType>(part: typeof keyPart, value: Value, title: string) {
  const [minProperties, maxProperties] = [1, KEY_PARTS.length];
  const error = `a map of ${minProperties} to ${maxProperties} ${title}`;
  const fits = ({ length }: string[]) => length >= minProperties && length <= maxProperties;
  return z.record(part, value, { error }).check(
    z.refine((map) => fits(Object.keys(map)), { error }),
    z.meta({ title: `map of ${title}`, minProperties, maxProperties }),
  );
}

/** How messages describe a `glob`. */
export const GLOB_FORM =
  'a glob of at most 128 characters: the only wildcards are * (any characters) and ? (one character)';

/** A glob. Metacharacters of other pattern syntaxes are rejected. */
export const glob = text(GLOB_FORM, 128, /^[^\s()[\]{}|^$\\]+$/).check(z.meta({ title: 'glob' }));

/** A glob for agent names. */
export const agentGlob = text(
  'a glob of at most 128 letters, digits, dots, dashes, underscores, * and ?, such as review-*',
  128,
  /^[A-Za-z0-9._*?-]+$/,
).check(z.meta({ title: 'glob' }));

const amountForm = {
  error: 'an amount such as 500, 50k or 2M (dollars: a quoted decimal string such as "25.00")',
};

/** An amount of any unit. `rules/limit-rules.ts` validates it against the unit. */
export const amount = z
  .union(
    [
      z.int(amountForm).check(z.minimum(0, amountForm)),
      text(amountForm.error, 20, /^[0-9]{1,12}([kMG]|\.[0-9]{1,6})?$/),
    ],
    amountForm,
  )
  .check(z.meta({ title: 'amount' }));

/** A required field. */
export function required<Part extends z.ZodMiniType>(part: Part, description: string): Part {
  return part.check(z.meta({ description }));
}

/** An optional field. If its default depends on other fields, `preset` describes that default in words. */
export function optional<Part extends z.ZodMiniType>(part: Part, description: string, preset?: string) {
  return z
    .optional(part)
    .check(z.meta(preset === undefined ? { description } : { description, 'x-default': preset }));
}

/** A field with a fixed default. */
export function defaulted<Part extends z.ZodMiniType>(
  part: Part,
  preset: z.output<Part>,
  description: string,
) {
  // The library's type forbids an undefined default. The cast is safe because the default is always explicit.
  return z._default(part, preset as z.core.util.NoUndefined<z.output<Part>>).check(z.meta({ description }));
}

/** A map that may be absent. It is then parsed as an empty map, so the defaults of its fields apply. */
export function nested<Part extends z.ZodMiniType>(part: Part, description: string) {
  // Use this only for maps whose fields are all optional. A test parses each of them empty.
  return z.prefault(part, {} as z.input<Part>).check(z.meta({ description }));
}

/** A field that the cluster writes. The parser accepts it and does not read it. */
export const clusterWritten = z
  .optional(z.unknown())
  .check(z.meta({ description: 'Set by the cluster. Flyball accepts and ignores it.', readOnly: true }));
