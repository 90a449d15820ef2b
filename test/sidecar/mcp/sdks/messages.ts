// MCP messages as strings, and the policy that the MCP tests share.

import { policyOf } from '../../governed.ts';

/** Allows two emails an hour, only to our own domain, and no deletions. */
export const MAIL_POLICY = policyOf(
  [
    '{name: mails, match: {tools: [send_email]}, unit: ToolCalls, rates: [{limit: 2, window: 1h}]}',
    `{name: domain, match: {tools: [send_email], when: 'has(call.args.to) && !call.args.to.endsWith("@example.com")'}, unit: ToolCalls, rates: [{limit: 0, window: 1h}]}`,
    '{name: calls, unit: ToolCalls, rates: [{limit: 100, window: 744h}]}',
  ],
  '  restrictedTools: ["delete_*"]\n',
);

export const OURS = { to: 'ada@example.com' };
export const FOREIGN = { to: 'eve@example.org' };

export function rpc(method: string, params: object = {}, id: number | string = 1): string {
  return JSON.stringify({ jsonrpc: '2.0', id, method, params });
}

export function toolCall(name: string, args: object = {}, id: number | string = 1): string {
  return rpc('tools/call', { name, arguments: args }, id);
}

export function rpcError(code: number, id: number | string = 1): string {
  return JSON.stringify({ jsonrpc: '2.0', id, error: { code, message: 'no' } });
}

export function rpcResult(result: object, id: number | string = 1): string {
  return JSON.stringify({ jsonrpc: '2.0', id, result });
}
