// Parses the annotation that says which Secret entry has the key of each upstream.

import { KEY_NAME_FORMS, type KeyForm, parseKeyName } from '../../lib/agent-env/key-name.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';
import { type EntryReference, secretEntries } from './entry-reference.ts';

/** Where a key is stored, and how its upstream expects it. */
export type AnnotatedKey = EntryReference & { readonly form: KeyForm | undefined };

/** Parses the entries by upstream. A user may paste the key itself, so no error quotes the value. */
export function keyEntries(): SettingParser<ReadonlyMap<string, AnnotatedKey>> {
  const inner = secretEntries();
  const invalid = {
    kind: 'invalid',
    problem: `must name each provider or upstream once, as ${KEY_NAME_FORMS}`,
  } as const;
  return {
    ...inner,
    form: 'NAME=SECRET[/ENTRY]',
    hint: "a provider or an upstream, a Secret in the pod's namespace and optionally an entry of that Secret; separate several with commas, as in openai=llm-keys,repos:basic:bot=git/token",
    parse: (text) => {
      const parsed = inner.parse(text);
      if (parsed.kind === 'invalid') return parsed;
      const value = new Map<string, AnnotatedKey>();
      for (const [written, reference] of parsed.value) {
        const name = parseKeyName(written);
        if (name === undefined || value.has(name.upstream)) return invalid;
        value.set(name.upstream, { ...reference, form: name.form });
      }
      return { kind: 'valid', value };
    },
  };
}
