// Finds the ids of stored objects in a body, by the names of their fields. Text that merely mentions an id is no
// reference, because its quotes are escaped. A test fails if an official SDK has such a field that is missing here.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { detached } from '../../../transport/http1/fields.ts';
import { FieldSearch, type Located } from './field-search.ts';
import { delimiterOf, ENCODED_PART, NESTED_PART, partHeadersIn } from './form-parts.ts';
import { isSealed, SEALED_KIND } from './id-seal.ts';

/** The fields whose values may be sealed. */
export const SEALED_FIELDS =
  '(?:previous_|comparison_)?(?:response|interaction)_id|(?:conversation|container)(?:_id)?|(?:file_)?id';

/** The fields that hold the id of an object with an owner, or a list of such ids. */
const ID_FIELDS =
  '(?:input_)?file_?ids?|input_files|vector_store_ids?|(?:training|validation)_file|video(?:_id)?';
/** The fields that hold a Google resource name or URL, which may name an object with an owner. */
const NAME_FIELDS = '(?:file_?)?uri|file_?name|cached_?content|operation_?name';

const CODE_TOOL = 'code_execution';
const BACKGROUND = 'background';

const SEARCH = new FieldSearch(
  `${SEALED_FIELDS}|${ID_FIELDS}|${NAME_FIELDS}|type(?="\\s*:\\s*"${CODE_TOOL})|${BACKGROUND}(?="\\s*:\\s*true)`,
);
const [IS_SEALED, IS_ID, IS_NAME] = [SEALED_FIELDS, ID_FIELDS, NAME_FIELDS].map(
  (names) => new RegExp(`^(?:${names})$`, 'i'),
) as [RegExp, RegExp, RegExp];

const RESOURCE = /(?:^|\/)(?:files|cachedContents|operations)\/([\w-]{1,200})(?![\w-])/;

/** A part of a form that consists of an id. */
const FORM_VALUE = /\n\r?\n((?:file|assistant|video)[-_][\w-]{1,200})(?=\r?\n)/g;

const OBJECT_ID = /^[\w-]{1,200}$/;

const MAX_SEALED_LENGTH = 2_048;

/** Each reference costs a lookup or a decryption, so a body may have only this many. */
export const MAX_REFERENCES = { owned: 10_000, sealable: 2_000 } as const;

export type References = {
  /** The sealed ids, and the plain ones of the same kinds, in the order of the body. */
  readonly sealable: readonly Located[];
  /** The objects that may have an owner. */
  readonly owned: ReadonlySet<string>;
  /** Whether the body offers Anthropic's tool for code execution, which creates a container. */
  readonly runsCode: boolean;
  /** Whether the body asks for a background response, whose end the provider may announce with a webhook. */
  readonly runsInBackground: boolean;
};

/** Reads a JSON body, or JSON Lines, in linear time. Returns undefined if it has too many references. */
export function* findInJson(bytes: Buffer, user: string): Steps<References | undefined> {
  const sealable: Located[] = [];
  const owned = new Set<string>();
  let runsCode = false;
  let runsInBackground = false;
  for (const found of SEARCH.valuesIn(bytes, user)) {
    yield;
    if (found === undefined) continue;
    const [field, value] = found;
    const id = ownedIdOf(field, value.id);
    if (id !== undefined) owned.add(id);
    if (isSealable(field, value.id)) sealable.push(value);
    runsCode ||= value.id.startsWith(CODE_TOOL);
    runsInBackground ||= field === BACKGROUND;
    if (owned.size > MAX_REFERENCES.owned || sealable.length > MAX_REFERENCES.sealable) return undefined;
  }
  return { sealable, owned, runsCode, runsInBackground };
}

/** Like `findInJson`, for a multipart form and any JSON in it. Also returns undefined if a part is encoded. */
export function* findInForm(bytes: Buffer, contentType: string, user: string): Steps<References | undefined> {
  const text = bytes.toString('latin1');
  const isEncoded = yield* hasEncodedPart(text, delimiterOf(contentType));
  const inJson = isEncoded ? undefined : yield* findInJson(bytes, user);
  if (inJson === undefined) return undefined;
  const owned = new Set(inJson.owned);
  for (const [, id = ''] of text.matchAll(FORM_VALUE)) {
    if (owned.add(id).size > MAX_REFERENCES.owned) return undefined;
    yield;
  }
  return { ...inJson, owned };
}

function* hasEncodedPart(form: string, delimiter: string | undefined): Steps<boolean> {
  if (delimiter === undefined) return ENCODED_PART.test(form);
  for (const { text } of partHeadersIn(form, delimiter)) {
    if (NESTED_PART.test(text)) return ENCODED_PART.test(form);
    if (ENCODED_PART.test(text)) return true;
    yield;
  }
  return false;
}

/**
 * Adds the objects that a piece of JSON text names to `owned`. Returns the offset from which the piece must be searched
 * again, together with the next one; undefined if it has a sealed id, which nothing would open for the provider.
 */
export function* findInPiece(bytes: Buffer, owned: Set<string>): Steps<number | undefined> {
  const values = SEARCH.valuesIn(bytes, undefined);
  for (let next = values.next(); ; next = values.next()) {
    if (next.done) return next.value;
    yield;
    if (next.value === undefined) continue;
    const [field, value] = next.value;
    if (IS_SEALED.test(field) && isSealed(value.id)) return undefined;
    const id = ownedIdOf(field, value.id);
    if (id !== undefined) owned.add(detached(id));
  }
}

function isSealable(field: string, value: string): boolean {
  return (
    IS_SEALED.test(field) && value.length <= MAX_SEALED_LENGTH && (isSealed(value) || SEALED_KIND.test(value))
  );
}

function ownedIdOf(field: string, value: string): string | undefined {
  if (IS_NAME.test(field)) return RESOURCE.exec(value)?.[1];
  // A video is referred to as `{"id": "video_…"}`.
  return (IS_ID.test(field) || value.startsWith('video_')) && OBJECT_ID.test(value) ? value : undefined;
}
