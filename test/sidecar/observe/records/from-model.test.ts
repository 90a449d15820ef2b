import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { describeDecision } from '../../../../cli/explain/explain.ts';
import { observeLog } from '../../../../cli/simulate/observed-log.ts';
import { renderUsageTable } from '../../../../cli/terminal/usage-table.ts';
import { LogFormat } from '../../../../sidecar/observe/records/log-format.ts';
import { type DecisionLine, parseLogLine } from '../../../../sidecar/observe/records/log-line.ts';
import { UsageTotals } from '../../../../sidecar/observe/records/usage-totals.ts';
import { fromModel } from '../../../core/action/tool-calls.ts';
import { CALL, decisionOf } from './log-samples.ts';

const call = fromModel('Bash', { command: 'secret' });
const line = new LogFormat().decision(decisionOf('01JD8ZK3Q6V7N2M5R8T0W4X1Y3', { call, outcome: 'allow' }));
const decision = parseLogLine(line) as DecisionLine;

describe("a tool call in a model's response", () => {
  it('is explained as requested by the model, and logged without its arguments', () => {
    expect(describeDecision({ decision, settle: undefined })).toContain('tool Bash, requested by openai m');
    expect(line).not.toContain('secret');
  });

  it('is described as a denied call, not a forbidden tool, because the denial may be due to its arguments', () => {
    expect(
      describeDecision({
        decision: { ...decision, reason: 'TOOL_RESTRICTED', policy: 'default/mail', limits: [] },
        settle: undefined,
      }),
    ).toContain('A policy does not allow this tool call (policy mail).');
  });

  it('is not used to suggest limits', async () => {
    expect((await observeLog(Readable.from([[decision]]))).profiles.size).toBe(0);
  });

  it('has a summary row but is excluded from the call total, with a note', () => {
    const totals = new UsageTotals();
    for (const each of [CALL, call, call]) totals.decided(each, undefined, 0);
    expect(renderUsageTable(totals.rows())).toMatch(
      /Bash \(requested by model\) +2 .*\ntotal +1 .*call total excludes/s,
    );
  });
});
