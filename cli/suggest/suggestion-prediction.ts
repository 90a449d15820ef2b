// Predicts the effect of suggested policies by replaying the log that they come from.

import { stat } from 'node:fs/promises';
import { parse } from 'yaml';
import { parsePolicies } from '../../core/policy/parse.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { PLAIN } from '../command/output-style.ts';
import { SDK_TIMEOUT_MS } from '../simulate/client-holds.ts';
import { replayLogs } from '../simulate/log-replay.ts';
import { toReplayJson, toReplayReport } from '../simulate/replay-report.ts';
import { type SimulationReport, toMarkdown, toText } from '../simulate/report.ts';
import { readSimulationPrices } from '../simulate/simulation-prices.ts';

/** Keeps the YAML and the report below GitHub's limit of 65,536 characters for a comment. */
const MAX_YAML = 30_000;

/** The effect of the policies, for people and for programs. `json` is null if it is unknown; the report says why. */
type Prediction = { readonly report: SimulationReport; readonly json: object | null };

const READ_ONCE = unpredicted('The log could not be read a second time. Give it as a file, not as a pipe.');
const NOT_VALID = unpredicted('The log has amounts that no policy can have. `flyball check` names them.');

/** `documents`: the YAML of one policy for each namespace. Throws a Problem for a file that cannot be read. */
export async function predictSuggested(
  documents: ReadonlyMap<string, string>,
  paths: readonly string[],
): Promise<Prediction> {
  // Opening a named pipe a second time would block forever.
  const files = await Promise.all(paths.map((path) => stat(path).catch(() => undefined)));
  if (!files.every((file) => file?.isFile())) return READ_ONCE;
  const policies = [...documents].map(([tenant, yaml]) => toPolicy(tenant, yaml));
  if (!policies.every((policy) => policy !== undefined)) return NOT_VALID;
  const options = {
    policies,
    prices: await readSimulationPrices(undefined),
    clientTimeoutMs: SDK_TIMEOUT_MS,
  };
  const replay = await replayLogs(paths, options);
  if (replay === undefined) return READ_ONCE;
  return { report: toReplayReport(replay, options), json: toReplayJson(replay, options) };
}

/** The policies, followed by the prediction as YAML comments that fit these columns. */
export function withPrediction(yaml: string, prediction: SimulationReport, columns: number): string {
  const lines = toText(prediction, { ...PLAIN, columns: columns - '# '.length })
    .trimEnd()
    .split('\n');
  return `${yaml}\n${lines.map((line) => `${`# ${line}`.trimEnd()}\n`).join('')}`;
}

/** `warnings` must not contain client-supplied text. */
export function suggestionMarkdown(
  yaml: string,
  { headline, blocks }: SimulationReport,
  warnings: readonly string[],
): string {
  const doubts = warnings.length === 0 ? [] : [{ kind: 'list', title: 'Warnings', items: warnings } as const];
  const report = toMarkdown({ headline: `Suggested limits. ${headline}`, blocks: [...blocks, ...doubts] });
  if (yaml.length > MAX_YAML)
    return `${report}\nThe policies are too long for a comment: \`flyball suggest\` prints them.\n`;
  // Agent names appear only in YAML comments, where they cannot end the code fence.
  return `${report}\n\`\`\`yaml\n${yaml}\`\`\`\n`;
}

function toPolicy(tenant: string, yaml: string): Policy | undefined {
  const [parsed] = parsePolicies([parse(yaml)]);
  // Use the namespace of the log, even if that name is not valid in a policy.
  return parsed?.kind === 'valid' ? { ...parsed.policy, namespace: tenant } : undefined;
}

function unpredicted(why: string): Prediction {
  return {
    report: { headline: 'Denials could not be predicted', blocks: [{ kind: 'text', text: why }] },
    json: null,
  };
}
