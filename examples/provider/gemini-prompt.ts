// Parses the body of a Gemini request. Like Google's servers, it also accepts snake_case, and rejects unknown fields.

import { type Fields, inCamelCase, isFields, parseFields, toCamelCase } from './fields.ts';
import type { Parsed, Prompt } from './prompt.ts';
import { countTokens } from './text.ts';

/** A request to generate content. */
export type GeminiPrompt = Prompt & {
  /** The thinking budget: how many of each candidate's initial tokens are thoughts. */
  readonly thoughtTokens: number;
};

const REQUEST_FIELDS: ReadonlySet<string> = new Set([
  'cachedContent',
  'contents',
  'generationConfig',
  'labels',
  'model',
  'safetySettings',
  'serviceTier',
  'store',
  'systemInstruction',
  'toolConfig',
  'tools',
]);
const ROLES: ReadonlySet<unknown> = new Set([undefined, 'user', 'model', 'function']);
const MAX_CANDIDATES = 8;
const TOKENS_PER_REQUEST = 3;
const TOKENS_PER_CONTENT = 4;

/**
 * Parses the body of generateContent. Tokens are counted as for `Prompt.inputTokens`, with each content as one message.
 */
export function parseGeminiPrompt(
  body: Buffer,
  { model, stream }: Pick<Prompt, 'model' | 'stream'>,
): Parsed<GeminiPrompt> {
  const fields = parseFields(body);
  const unknown = fields && Object.keys(fields).find((name) => !REQUEST_FIELDS.has(toCamelCase(name)));
  if (fields === undefined || unknown !== undefined) return unknownField(unknown);
  const { contents, systemInstruction, tools, generationConfig } = inCamelCase(fields);
  const config = inCamelCase(generationConfig);
  const problem = contentsProblem(contents) ?? configProblem(config);
  if (problem !== undefined) return { kind: 'invalid', problem };
  const all: readonly unknown[] = [
    ...(systemInstruction === undefined ? [] : [systemInstruction]),
    ...(contents as readonly unknown[]), // The cast is safe: the value was checked above.
  ];
  const thinking = inCamelCase(config.thinkingConfig).thinkingBudget;
  return {
    kind: 'parsed',
    value: {
      model,
      stream,
      includeUsage: true,
      maxOutputTokens: typeof config.maxOutputTokens === 'number' ? config.maxOutputTokens : undefined,
      choices: typeof config.candidateCount === 'number' ? config.candidateCount : 1,
      inputTokens: all.reduce<number>(
        (sum, content) => sum + countContent(content),
        TOKENS_PER_REQUEST + (tools === undefined ? 0 : countTokens(JSON.stringify(tools))),
      ),
      thoughtTokens: typeof thinking === 'number' ? Math.max(0, thinking) : 0,
    },
  };
}

/** Parses the body of embedContent or batchEmbedContents, and returns the token count of each input. */
export function parseGeminiTexts(body: Buffer): Parsed<readonly number[]> {
  const fields = parseFields(body) ?? {};
  const requests: readonly unknown[] = Array.isArray(fields.requests) ? fields.requests : [fields];
  const contents = requests.map((request) => (isFields(request) ? request.content : undefined));
  const problem = contentsProblem(contents);
  if (problem !== undefined) return { kind: 'invalid', problem };
  return { kind: 'parsed', value: contents.map((content) => countTokens(textOf(content))) };
}

function contentsProblem(contents: unknown): string | undefined {
  if (!Array.isArray(contents) || contents.length === 0)
    return '* GenerateContentRequest.contents: contents is not specified';
  const items: readonly unknown[] = contents;
  if (items.some((content) => isFields(content) && !ROLES.has(content.role)))
    return 'Please use a valid role: user, model.';
  const empty = items.findIndex((content) => partsOf(content).length === 0);
  return empty < 0
    ? undefined
    : `* GenerateContentRequest.contents[${empty}].parts: contents.parts must not be empty.`;
}

function configProblem({ maxOutputTokens: cap, candidateCount: count }: Fields): string | undefined {
  if (cap !== undefined && !isCount(cap, Number.MAX_SAFE_INTEGER))
    return 'max_output_tokens must be positive.';
  return count === undefined || isCount(count, MAX_CANDIDATES)
    ? undefined
    : `* GenerateContentRequest.generation_config.candidate_count: the value must be in the range [1, ${MAX_CANDIDATES + 1}).`;
}

function countContent(content: unknown): number {
  return TOKENS_PER_CONTENT + countTokens(textOf(content));
}

function textOf(content: unknown): string {
  return partsOf(content)
    .map((part) => (isFields(part) && typeof part.text === 'string' ? part.text : JSON.stringify(part)))
    .join('');
}

function partsOf(content: unknown): readonly unknown[] {
  return isFields(content) && Array.isArray(content.parts) ? content.parts : [];
}

function unknownField(name = ''): Parsed<never> {
  return {
    kind: 'invalid',
    problem: `Invalid JSON payload received. Unknown name "${name}": Cannot find field.`,
  };
}

function isCount(value: unknown, most: number): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 1 && Number(value) <= most;
}
