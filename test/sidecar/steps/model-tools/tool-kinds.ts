// A sidecar with one tool rule in front of a scripted provider, and the responses that its tests script.

import type { LogFields } from '../../../../lib/runtime/log.ts';
import { SILENT } from '../../../silent-log.ts';
import { policyOf } from '../../governed.ts';
import { ask, type Form, startScripted } from './forms.ts';

const SLOTS = '{name: slots, unit: Concurrency, max: 9}';

/** Returns a limit that allows one call to this tool. */
export function onlyOne(tool: string): string {
  return `{name: one, match: {tools: [${tool}]}, unit: ToolCalls, budget: {limit: 1, period: Total}}`;
}

/** `fields` are lines of the policy's spec. */
export async function startWith(fields: readonly string[], limit = SLOTS) {
  const warnings: (LogFields & { readonly message: string })[] = [];
  const log = {
    ...SILENT,
    warn: (message: string, more?: LogFields) => void warnings.push({ message, ...more }),
  };
  const governed = await startScripted(policyOf([limit], fields.map((field) => `  ${field}\n`).join('')), {
    log,
  });
  /** Sends one agent request, and expects the provider to be called once for each of `responses`. */
  const exchange = async (form: Form, request: object, ...responses: object[]) => {
    const [text, ...sent] = await Promise.all([
      ask(governed, form, request),
      ...responses.map((response) => governed.answer(response)),
    ]);
    return { text, sent };
  };
  return { ...governed, warnings, exchange };
}

/** Builds a non-streamed Anthropic response. */
export function toMessage(...content: object[]): object {
  return { id: 'msg_1', type: 'message', role: 'assistant', content, stop_reason: 'tool_use' };
}

/** Builds a non-streamed Responses API response. */
export function toResponse(...output: object[]): object {
  return { id: 'resp_1', status: 'completed', output };
}
