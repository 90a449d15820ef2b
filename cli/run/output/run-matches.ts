// Tracks which policies and tool patterns of a run match nothing.

import type { Terminal } from '../../command/command.ts';
import type { SummaryForm } from '../../local-sidecar/output/summary.ts';
import { PolicyMatches } from '../../local-sidecar/policy-matches.ts';
import { ToolPatternMatches } from '../../local-sidecar/tool-patterns/pattern-matches.ts';
import { isFlagPolicy } from '../../policy/flag-policy-name.ts';

/** Warnings are shown at once if the summary is text. They are not buffered, because the summary repeats them. */
export function trackMatches(
  { summary, denyTools }: { readonly summary: SummaryForm; readonly denyTools: string | undefined },
  terminal: Pick<Terminal, 'err' | 'flash'>,
): PolicyMatches {
  const show = summary === 'text' ? (terminal.flash ?? terminal.err) : () => undefined;
  const isFromFlag = (policy: string): boolean => denyTools !== undefined && isFlagPolicy(policy);
  return new PolicyMatches(new ToolPatternMatches({ show, isFromFlag }));
}
