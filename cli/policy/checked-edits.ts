// Rejects an edit of policy files that brings in text which only earlier versions accepted. Only what an edit adds
// counts, so an old flaw in one file cannot block an urgent stop in another.

import type { OutdatedText, PolicyLoad, PolicySource } from '../../core/policy/policy-source.ts';

/** The same source, but a change is broken if it adds such text. What the files had at the start stays a warning. */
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

/** Without file, line and path, which an edit of something else may change. */
function keyOf({ value, message }: OutdatedText): string {
  return `${value} ${message}`;
}
