import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { modelFamily, modelName } from '../../../core/estimate/model-family.ts';

test.each([
  ['openai/gpt-5-mini-2025-08-07', 'gpt-5-mini'],
  ['ft:gpt-4o-mini-2024-07-18:acme::b9xQ', 'gpt-4o-mini'],
  ['us.anthropic.claude-sonnet-4-5-20250929-v1:0', 'claude-sonnet-4-5'],
  ['models/gemini-2.0-flash-001', 'gemini-2.0-flash'],
  ['deepseek-v3', 'deepseek-v3'],
  ['x'.repeat(100), 'x'.repeat(64)],
  ['', 'unknown'],
])('the model %j is labelled %s in metrics', (model, name) => {
  expect(modelName(model)).toBe(name);
});

describe('modelFamily', () => {
  test.each([
    ['gpt-4o', 'gpt-4o'],
    ['gpt-4o-2024-11-20', 'gpt-4o'],
    ['gpt-4o-mini', 'gpt-4o'],
    ['gpt-4o-mini-2024-07-18', 'gpt-4o'],
    ['ft:gpt-4o-mini-2024-07-18:acme::b9xQ', 'gpt-4o'],
    ['gpt-4-turbo', 'gpt-4'],
    ['gpt-4-0613', 'gpt-4'],
    ['gpt-4.1-nano', 'gpt-4.1'],
    ['gpt-3.5-turbo-0125', 'gpt-3.5'],
    ['gpt-5', 'gpt-5'],
    ['openai/gpt-5-nano', 'gpt-5'],
    ['gpt-5-codex', 'gpt-5'],
    ['o3-mini', 'o3'],
    ['text-embedding-3-small', 'text-embedding-3'],
    ['claude-3-5-sonnet-20241022', 'claude-sonnet'],
    ['claude-sonnet-4-5', 'claude-sonnet'],
    ['us.anthropic.claude-3-5-sonnet-20241022-v2:0', 'claude-sonnet'],
    ['anthropic.claude-3-haiku-20240307-v1:0', 'claude-haiku'],
    ['claude-opus-4@20250514', 'claude-opus'],
    ['claude-2.1', 'claude'],
    ['models/gemini-2.5-pro', 'gemini-2.5'],
    ['gemini-2.5-flash-preview-05-20', 'gemini-2.5'],
    ['llama-3.1-70b-instruct', 'llama-3.1'],
    ['meta.llama3-70b-instruct-v1:0', 'llama3'],
    ['llama3:8b', 'llama3'],
    ['accounts/fireworks/models/qwen3-235b-a22b', 'qwen3'],
    ['mistral-large-2411', 'mistral-large'],
    ['command-r-plus-08-2024', 'command-r-plus'],
    ['command-a-03-2025', 'command-a'],
    ['x'.repeat(50), 'x'.repeat(40)],
    ['deepseek-chat', 'deepseek'],
    ['GPT-4o', 'gpt-4o'],
    ['  gpt-4o ', 'gpt-4o'],
    ['house-model', 'house-model'],
    ['', 'unknown'],
    ['-2024', 'unknown'],
    ['/', 'unknown'],
  ])('maps %j to the family %j', (model, family) => {
    expect(modelFamily(model)).toBe(family);
  });

  test('is never empty and never longer than 40 characters', async () => {
    const names = fc.oneof(fc.string(), fc.stringMatching(/^[a-z0-9.:@/_-]{0,60}$/));
    await fc.assert(
      fc.property(names, (model) => {
        expect(modelFamily(model)).toMatch(/^.{1,40}$/su);
      }),
    );
  });
});
