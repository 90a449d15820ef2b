// Bedrock's validation rules for the messages of a Converse request.

type Block = { toolUse?: { toolUseId: string }; toolResult?: { toolUseId: string }; text?: string };
type Message = { role: string; content: Block[] };
export type ConverseRequest = { messages?: Message[]; toolConfig?: { tools: object[] } };

/** Returns the ValidationException message, or undefined for a valid request. */
export function converseProblem({ messages = [], toolConfig }: ConverseRequest): string | undefined {
  const blocks = messages.flatMap(({ content }) => content);
  const idsIn = (at: number, member: 'toolUse' | 'toolResult'): string =>
    (messages[at]?.content ?? []).flatMap((block) => block[member]?.toolUseId ?? []).join();
  if (messages.some(({ role }, at) => role !== (at % 2 === 0 ? 'user' : 'assistant')))
    return 'Roles must alternate.';
  if (blocks.some((block) => Object.keys(block).length !== 1)) return 'A block must have exactly one member.';
  if (blocks.some(({ text }) => text?.trim() === '')) return 'A text block must not be blank.';
  if (blocks.some(({ toolUse }) => toolUse) && !toolConfig?.tools.length)
    return 'toolUse needs a toolConfig.';
  if (messages.some((_, at) => idsIn(at, 'toolUse') !== idsIn(at + 1, 'toolResult')))
    return 'Each toolUse needs its toolResult in the next message.';
  return undefined;
}
