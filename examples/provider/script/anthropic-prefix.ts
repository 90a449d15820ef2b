// The rules of Anthropic's models with preserved thinking: a thinking block is valid only after the system prompt, tools
// and messages that produced it. See platform.claude.com/docs/en/build-with-claude/preserved-thinking.

import { createHash } from 'node:crypto';
import { type Fields, listOf, stringOf } from '../fields.ts';
import type { Origins } from './history.ts';

/** Claude Code's first system block. It differs in each request, and is not part of the prompt. */
const ATTRIBUTION = 'x-anthropic-billing-header:';

/** A digest of the request up to its first `length` messages. Cache markers do not count. */
export function prefixOf({ system, tools, messages }: Fields, length?: number): string {
  const before = listOf(messages)
    .slice(0, length)
    .map(({ role, content }) => [role, toBlocks(content)]);
  const prompt = toBlocks(system).filter(({ text }) => !stringOf(text).startsWith(ATTRIBUTION));
  const text = JSON.stringify([prompt, tools, before], (name, value) =>
    name === 'cache_control' ? undefined : value,
  );
  return createHash('sha256').update(text).digest('hex');
}

export function* checkPrefixes(body: Fields, origins: Origins): Generator<string> {
  const messages = listOf(body.messages);
  for (const [at, { role, content }] of messages.entries()) {
    if (role === 'system' && messages[at + 1]?.role === 'user')
      yield `messages.${at}: a system message is followed by a user message`;
    const origin = origins.get(listOf(content).find(({ type }) => type === 'thinking')?.signature);
    if (origin !== undefined && origin.prefix !== prefixOf(body, at))
      yield `messages.${at}: Invalid \`signature\` in \`thinking\` block. The block is bound to a different conversation`;
  }
}

function toBlocks(content: unknown): readonly Fields[] {
  return typeof content === 'string' ? [{ type: 'text', text: content }] : listOf(content);
}
