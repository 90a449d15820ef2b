// Validates the entries of `requireApproval` that have `defer`. They apply only when a tool is called through Flyball, so
// they must not depend on what only a model call shows.

import { listOf } from '../../common/plain-value.ts';
import { isSpecificGlob } from '../agent-tools.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { isActionEntry } from '../tool-list.ts';
import { readsAttribute } from '../when/when.ts';

const OF_MODEL_CALL = [
  'hasUnknownAddress',
  'isUnrequestedWrite',
  'deletesOnlyScratchFiles',
  'model',
  'upstream',
  'kind',
  'inputTokens',
] as const;

/** Validates one raw entry of `requireApproval`. */
export function checkDeferred(
  { defer, tools, when }: Readonly<Record<string, unknown>>,
  path: Path,
): Finding[] {
  if (defer !== true) return [];
  const general = listOf(tools).flatMap((tool, at) =>
    typeof tool === 'string' && (isActionEntry(tool) || !isSpecificGlob(tool))
      ? invalid(
          [...path, 'tools', at],
          'also matches tools inside the agent, which would run without approval under defer: list the tools by name, or remove defer',
        )
      : [],
  );
  const unreadable = OF_MODEL_CALL.filter((name) => typeof when === 'string' && readsAttribute(when, name));
  return [
    ...general,
    ...unreadable.map((name) =>
      invalid(
        [...path, 'when'],
        `may not use call.${name} under defer, because its value at the tool differs from that in the model's response: remove one of them`,
      ),
    ),
  ];
}
