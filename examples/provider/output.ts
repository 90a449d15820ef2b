// The blocks of a response as tokens, which is how all APIs stream and bill them.

import type { Block, ToolCall } from './script/script.ts';
import { toTokenText } from './text.ts';

/** One content block. For a tool call, the tokens make up its arguments. */
export type Output = ({ readonly kind: 'text' | 'thinking' } | ToolCall) & {
  /** Unique within the life of the provider. Each API puts its own prefix before it. */
  readonly id: string;
  readonly tokens: number;
  token(index: number): string;
};

export type CallOutput = Output & ToolCall;

/** The text of a provider without a script. Its tokens are made on demand, so that it can be of any length. */
export function toFixedOutput(tokens: number, number: number): Output {
  return { kind: 'text', id: `mock_${number}`, tokens, token: toTokenText };
}

/** A scripted response, four characters a token. */
export function toOutputs(blocks: readonly Block[], number: number): readonly Output[] {
  return blocks.map((block, at) => {
    const content = block.kind === 'call' ? block.args : block.text;
    const pieces = (typeof content === 'string' ? content : JSON.stringify(content)).match(/.{1,4}/gsu) ?? [];
    return {
      ...block,
      id: `mock_${number}_${at}`,
      tokens: pieces.length,
      token: (index) => pieces[index] ?? '',
    };
  });
}

export function isCall(output: Output): output is CallOutput {
  return output.kind === 'call';
}

export function* tokensOf(output: Output): Generator<string> {
  for (let index = 0; index < output.tokens; index += 1) yield output.token(index);
}

export function textOf(output: Output): string {
  return Array.from(tokensOf(output)).join('');
}

/** Letters and digits alone, and valid base64: some SDKs decode a signature and encode it again in another alphabet. */
export function signatureOf({ id }: Output): string {
  return Buffer.from(id, 'utf16le').toString('hex');
}
