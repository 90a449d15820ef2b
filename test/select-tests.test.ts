import { expect, it } from 'vitest';
import { findTestLines } from './select-tests.ts';

const linesIn = (...lines: readonly string[]) => findTestLines(lines.join('\n'), /SETTING/);

it('only the tests that use a setting are selected, however they are nested', () => {
  const first = ["it('a', () => {", '  prepare();', '', '  use(SETTING);', '});', "it('b', () => {});"];
  const nested = ["describe('c', () => {", "  test('d', () => use(SETTING));", "  it('e', () => {});", '});'];
  expect(linesIn(...first, ...nested)).toEqual([1, 8]);
});

it('a test with cases is selected by the line on which its cases end', () => {
  expect(linesIn('it.each([', '  f(1)(2),', "])('a', () => {", '  use(SETTING);', '});')).toEqual([3]);
  expect(linesIn('it.each(', '  cases,', ")('a', () => use(SETTING));")).toEqual([3]);
  expect(linesIn("it.each(cases)('a', () => {", '  use(SETTING);', '});')).toEqual([1]);
});

it('all tests are selected if code outside a test uses the setting', () => {
  expect(linesIn("it('a', () => help());", '', 'function help() {', '  use(SETTING);', '}')).toBe('all');
  expect(linesIn("describe('a', () => {", "  it('b', () => {});", '  const c = SETTING;', '});')).toBe('all');
});

it('imports and comments select nothing', () => {
  expect(linesIn("import { SETTING } from './a.ts';", '/** SETTING */', "it('a', () => {});")).toEqual([]);
});
