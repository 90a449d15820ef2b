// Rejects policy file edits that introduce outdated syntax, which only earlier versions accepted. Only newly added
// syntax is checked, so that an existing flaw in one file cannot block an urgent stop in another.

import type { OutdatedText, PolicyLoad, PolicySource } from '../../core/policy/policy-source.ts';

/**
 * Wraps a policy source so that it reports an edit as broken if the edit adds outdated syntax. Outdated syntax that was
 * already present at startup remains a warning.
 */
export function withCheckedEdits(source: PolicySource): PolicySource {
  let known = new Set<string>();
  const check = (load: PolicyLoad): PolicyLoad => {
    const added = (load.outdated ?? []).filter((text) => !known.has(keyOf(text)));
    if (added.length === 0) return load;
    const rejected = new Set(added.map(({ document }) => document));
    return {
      kind: 'broken',
      problems: [...(load.kind === 'broken' ? load.problems : []), ...added],
      documents: (load.documents ?? []).filter((document) => !rejected.has(document)),
    };
  };
  return {
    load: async () => {
      const load = await source.load();
      known = new Set(load.outdated?.map(keyOf));
      return load;
    },
    watch: (changed) => source.watch((load) => changed(check(load))),
    close: () => source.close(),
  };
}

/**
 * Returns a key that identifies a problem. The key omits the file, line and path, because unrelated edits may change
 * them.
 */
function keyOf({ value, message }: OutdatedText): string {
  return `${value} ${message}`;
}
