// An entry of a Secret or of a ConfigMap, as annotations name it: NAME or NAME/ENTRY.

import { pairs } from '../../lib/runtime/name-parsers.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';

/** A reference to an entry of a Secret or ConfigMap. If `entry` is undefined, the default key is used. */
export type EntryReference = { readonly name: string; readonly entry: string | undefined };

/** The API server's rules for object names and entry keys. */
const OBJECT_NAME = /^(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const ENTRY = /^(?!\.$|\.\.)[\w.-]{1,253}$/;

function toReference(text: string): EntryReference | undefined {
  const [name = '', entry, ...more] = text.split('/');
  const isValid = OBJECT_NAME.test(name) && (entry === undefined || ENTRY.test(entry)) && more.length === 0;
  return isValid ? { name, entry } : undefined;
}

/** One entry of a ConfigMap. */
export function configMapEntry(): SettingParser<EntryReference> {
  const hint =
    "a ConfigMap in the pod's namespace and an optional key, such as company-ca or company-ca/bundle.pem";
  return {
    form: 'CONFIGMAP[/ENTRY]',
    hint,
    secret: false,
    parse: (text) => {
      const value = toReference(text);
      return value === undefined
        ? { kind: 'invalid', problem: `is not a valid ConfigMap reference; expected ${hint}` }
        : { kind: 'valid', value };
    },
  };
}

/** Parses Secret entries by provider. A user may paste the key itself, so no error quotes the value. */
export function secretEntries(): SettingParser<ReadonlyMap<string, EntryReference>> {
  const example = 'openai=llm-keys,anthropic=claude/api-key';
  const inner = pairs('PROVIDER=SECRET[/ENTRY]', example);
  const invalid = {
    kind: 'invalid',
    problem: `must name one Secret for each provider, such as ${example}`,
  } as const;
  return {
    form: inner.form,
    hint: `a provider, a Secret in the pod's namespace and optionally an entry of that Secret; separate several with commas, as in ${example}`,
    secret: true,
    parse: (text) => {
      const parsed = inner.parse(text);
      if (parsed.kind === 'invalid') return invalid;
      const value = new Map<string, EntryReference>();
      for (const [provider, written] of parsed.value) {
        const reference = toReference(written);
        if (reference === undefined) return invalid;
        value.set(provider, reference);
      }
      return { kind: 'valid', value };
    },
  };
}
