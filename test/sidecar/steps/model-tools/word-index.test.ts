import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { runToCompletion } from '../../../../lib/runtime/slices.ts';
import {
  hasPhrase,
  indexWords,
  phraseOf,
  WordFilter,
} from '../../../../sidecar/steps/model-tools/word-index.ts';

const WORDS = ['a', 'Ab', 'ab', 'note', 'test', '17', 'Größe', 'ЖУК', 'жук', '大小', 'u0041'];
const SEPARATORS = [' ', '\n', '\t', '", "', '-', ' → ', '😀', '\u001b', '\\ '];

const word = fc.constantFrom(...WORDS);
const texts = fc
  .array(fc.tuple(word, fc.constantFrom(...SEPARATORS)), { maxLength: 30 })
  .map((pairs) => pairs.flat().join(''));
const phrases = fc.array(word, { minLength: 1, maxLength: 3 }).map((words) => words.join(' '));

const normalize = (text: string): string => ` ${text.match(/[\p{L}\p{N}]+/gu)?.join(' ')} `.toLowerCase();
const toAscii = (json: string): string =>
  json.replaceAll(/[^ -~]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`);

it('finds a phrase exactly if the words of the text contain it, however often the text was escaped', async () => {
  await fc.assert(
    fc.property(texts, phrases, (text, phrase) => {
      const isThere = normalize(text).includes(normalize(phrase));
      for (const written of [text, JSON.stringify(text), JSON.stringify(toAscii(JSON.stringify(text)))]) {
        const { words, filter } = runToCompletion(indexWords([written]));
        expect(hasPhrase(words, phraseOf(phrase))).toBe(isThere);
        if (isThere) expect(filter.mayHave(phraseOf(phrase))).toBe(true);
      }
    }),
    { numRuns: 500 },
  );
});

it('has every pair of words of a long text in its filter, and few others', () => {
  const words = Array.from({ length: 20_000 }, (_, at) => `word${at}`);
  const text = Buffer.from(words.join(' '));
  const filter = new WordFilter(text.length);
  runToCompletion(filter.add(text));
  expect(words.slice(1).filter((each, at) => !filter.mayHave(phraseOf(`${words[at]} ${each}`)))).toEqual([]);
  expect(words.filter((each) => filter.mayHave(phraseOf(`other${each}`))).length).toBeLessThan(600);
});
