// The table of docs/reference/policy.md about the types of tools and calls in the official SDKs.

import type { Runner } from '../../sidecar/protocol/tool-calls/tool-types.ts';
import { type DeclaredTypes, SDK_TOOL_TYPES } from '../sdk-tool-types.ts';
import { code, type Sections, table, unique } from './markdown.ts';

const COLUMNS: readonly Runner[] = ['agent', 'provider', 'either'];

export const TOOL_TYPE_SECTIONS: Sections = {
  'tool-types': table(['API', 'run by the agent', 'by the provider', 'by either'], SDK_TOOL_TYPES.map(toRow)),
};

/** Renders the table row for a set of declared types. Throws for a type that is not classified. */
function toRow({ name, runnerOf, types }: DeclaredTypes): string[] {
  const declared = unique(types()).sort();
  const classify = (type: string): Runner => {
    const runner = runnerOf(type);
    if (runner === undefined) throw new Error(`${name}: classify "${type}" in the tool-types.ts of that API`);
    return runner;
  };
  return [
    name,
    ...COLUMNS.map((runner) =>
      declared
        .filter((type) => classify(type) === runner)
        .map(code)
        .join(', '),
    ),
  ];
}
