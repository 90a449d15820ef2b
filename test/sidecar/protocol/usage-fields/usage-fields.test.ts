// Compares the usage fields that the installed SDKs declare with those that Flyball reads. After an upgrade of an SDK,
// read each new field and add it to a sample in usage-apis.ts, or say there why it does not change the bill.

import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { Declarations } from './declared-fields.ts';
import { USAGE_APIS, type UsageApi } from './usage-apis.ts';

/** A copy of a report without the value at this path. */
function without(value: unknown, [step = '', ...rest]: readonly string[]): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => without(item, [step, ...rest]));
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, inner]) => {
      if (key !== step) return [[key, inner]];
      return rest.length === 0 && typeof inner !== 'object' ? [] : [[key, without(inner, rest)]];
    }),
  );
}

async function isRead({ read, samples }: UsageApi, field: string): Promise<boolean> {
  for (const sample of samples) {
    const reduced = Object(without(sample, field.replaceAll('[]', '').split('.')));
    if (!isDeepStrictEqual(await read(sample), await read(reduced))) return true;
  }
  return false;
}

const declarations = new Map<string, Declarations>();

function fieldsOf({ files, types }: UsageApi): string[] {
  const declared = declarations.getOrInsertComputed(files.join(), () => new Declarations(...files));
  return [...new Set(types.flatMap((type) => declared.fieldsOf(type)))];
}

const matches = (pattern: string, field: string): boolean => new RegExp(`^(?:${pattern})$`).test(field);

async function unaccountedFields(api: UsageApi): Promise<string[]> {
  const found: string[] = [];
  for (const field of fieldsOf(api))
    if (!Object.keys(api.unread).some((pattern) => matches(pattern, field)) && !(await isRead(api, field)))
      found.push(field);
  return found;
}

describe.each(USAGE_APIS)('the $name usage fields', (api) => {
  it('are each either parsed or explicitly exempt', async () => {
    expect(await unaccountedFields(api)).toEqual([]);
  });

  it('all exist in the SDK', () => {
    const fields = fieldsOf(api);
    const stale = Object.keys(api.unread).filter(
      (pattern) => !fields.some((field) => matches(pattern, field)),
    );
    expect(stale).toEqual([]);
  });
});

it('the coverage check reports a usage field that the parser ignores', async () => {
  const [chat] = USAGE_APIS;
  const samples = [{ prompt_tokens: 9, completion_tokens: 4, prompt_tokens_details: { text_tokens: 9 } }];
  expect(chat && (await unaccountedFields({ ...chat, samples, unread: {} }))).toContain(
    'prompt_tokens_details.text_tokens',
  );
});
