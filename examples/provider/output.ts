// The blocks of a response as tokens, which is how all APIs stream and bill them.

import type { Block, ToolCall } from './script/script.ts';
import { toTokenText } from './text.ts';

/** One content block. For a tool call, the tokens make up its arguments. */
export type Output = ({ readonly kind: 'text' | 'thinking' } | ToolCall) & {
  /** An id that is unique within the provider's lifetime. Each API adds its own prefix. */
  readonly id: string;
  readonly tokens: number;
  token(index: number): string;
};

export type CallOutput = Output & ToolCall;

/**
 * Returns the output of a provider without a script. Its tokens are generated on demand, so it can be of any length.
 */
export function toFixedOutput(tokens: number, number: number): Output {
  return { kind: 'text', id: `mock_${number}`, tokens, token: toTokenText };
}

/** Converts a scripted response to outputs, at four characters per token. */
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

/**
 * Returns a signature that is both alphanumeric and valid base64, because some SDKs decode it and re-encode it in
 * another alphabet.
 */
export function signatureOf({ id }: Output): string {
  return Buffer.from(id, 'utf16le').toString('hex');
}
