// The one tool of the benchmark. Its arguments name the result that it returns.

import { buildLog, generate, scatter } from './texts.ts';

const MEGABYTE = 1_000_000;

const toText = (bytes: number) => ({ content: [{ type: 'text', text: buildLog('search', bytes) }] });
const toRow = (id: number) => ({ id, name: `item-${id}`, price: scatter(id), tags: ['new', 'sale'] });

/** The JSON text of each result. */
const RESULTS = {
  short: JSON.stringify(toText(200)),
  text: JSON.stringify(toText(MEGABYTE)),
  rows: JSON.stringify({ content: [], structuredContent: { rows: generate(MEGABYTE / 80, toRow) } }),
};

export type SearchArguments = { readonly query: string; readonly result: keyof typeof RESULTS };

/** An MCP request. */
export type SearchCall = {
  readonly id: number;
  readonly params: { readonly name: string; readonly arguments: SearchArguments };
};

export function toSearchCall(id: number, args: SearchArguments): string {
  return JSON.stringify({
    jsonrpc: '2.0',
    id,
    method: 'tools/call',
    params: { name: 'search', arguments: args },
  });
}

/** Returns the MCP response. As in the official SDK, its id follows the result. */
export function toSearchResponse(id: number, { result }: SearchArguments): string {
  return `{"result":${RESULTS[result]},"jsonrpc":"2.0","id":${id}}`;
}

/** Responds to the JSON text of an MCP request. */
export function search(request: string): string {
  const { id, params }: SearchCall = JSON.parse(request);
  return toSearchResponse(id, params.arguments);
}
