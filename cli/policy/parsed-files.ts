// Caches parsed policy files, so that a file is reparsed only when it changes.

import { resolve } from 'node:path';
import type { PolicyAge } from '../../core/policy/parse.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import type { ParsedGroup, PolicyFile } from './policy-yaml.ts';

/** Applies `parseGroup` to each group of files. The results are in the order of the groups. */
export type PolicyParser = (
  groups: readonly (readonly PolicyFile[])[],
  age: PolicyAge,
) => Promise<ParsedGroup[]>;

/**
 * A cache of parse results, keyed by the file objects that `FileTexts` returns. An entry is garbage collected together
 * with its file object.
 */
export class ParsedFiles {
  readonly #parse: PolicyParser;
  readonly #known = new WeakMap<PolicyFile, ParsedGroup>();

  constructor(parse: PolicyParser) {
    this.#parse = parse;
  }

  /**
   * Loads the combined policies of these files, validated as stored policies.
   *
   * @throws If the parser fails.
   */
  async load(files: readonly PolicyFile[]): Promise<PolicyLoad> {
    const changed = files.filter((file) => !this.#known.has(file));
    const parsed = await this.#parseAll(changed.map((file) => [file]));
    for (const [at, file] of changed.entries())
      this.#known.set(file, withFile(parsed[at] as ParsedGroup, file));
    // Files need to be parsed together only to report a duplicate name.
    const clashing = this.#findClashing(files);
    const together = await this.#parseAll(
      clashing.size === 0 ? [] : [files.filter((file) => clashing.has(file))],
    );
    const alone = files.flatMap((file) => (clashing.has(file) ? [] : (this.#known.get(file) ?? [])));
    return joinLoads([...alone, ...together].map(({ load }) => load));
  }

  async #parseAll(groups: readonly (readonly PolicyFile[])[]): Promise<ParsedGroup[]> {
    return groups.length === 0 ? [] : this.#parse(groups, 'stored');
  }

  /** Returns the files that define the same policy name as another file. */
  #findClashing(files: readonly PolicyFile[]): ReadonlySet<PolicyFile> {
    const firstFiles = new Map<string, PolicyFile>();
    const clashing = new Set<PolicyFile>();
    for (const file of files)
      for (const identity of this.#known.get(file)?.identities ?? []) {
        const first = firstFiles.getOrInsert(identity, file);
        if (first !== file) clashing.add(first).add(file);
      }
    return clashing;
  }
}

/** Records the file in its policies. A name in angle brackets, such as `<command line>`, is not a path. */
function withFile(group: ParsedGroup, { name }: PolicyFile): ParsedGroup {
  const { load } = group;
  if (load.kind === 'broken' || name.startsWith('<')) return group;
  return {
    ...group,
    load: { ...load, policies: load.policies.map((policy) => ({ ...policy, file: resolve(name) })) },
  };
}

/** Merges several loads. If any is broken, the result is broken and includes only the warnings of the broken loads. */
function joinLoads(loads: readonly PolicyLoad[]): PolicyLoad {
  const documents = loads.flatMap((load) => load.documents ?? []);
  const outdated = loads.flatMap((load) => load.outdated ?? []);
  const usable = { documents, ...(outdated.length > 0 && { outdated }) };
  const broken = loads.filter((load) => load.kind === 'broken');
  const warnings = (broken.length > 0 ? broken : loads).flatMap((load) => load.warnings ?? []);
  if (broken.length > 0)
    return { kind: 'broken', problems: broken.flatMap(({ problems }) => problems), warnings, ...usable };
  const policies = loads.flatMap((load) => (load.kind === 'loaded' ? load.policies : []));
  return { kind: 'loaded', policies, warnings, ...usable };
}
