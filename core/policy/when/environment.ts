// Sets up the CEL library, which parses, type-checks and evaluates expressions. Only this folder imports it.

import { Environment } from '@marcbachmann/cel-js';
import { ATTRIBUTES, CallAttributes } from './attributes.ts';
import { CelJson, compareJson, containsText, isSameValue, type Scalar, toNumber } from './json.ts';

const CALCULATIONS: Readonly<Record<string, (a: number, b: number) => number>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
};

const ORDERINGS: Readonly<Record<string, <T extends number | string>(a: T, b: T) => boolean>> = {
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
};

/** The operations on two strings. Each takes time in proportion to their lengths. */
const TEXT_TESTS: Readonly<Record<string, (text: string, part: string) => boolean>> = {
  contains: containsText,
  startsWith: (text, part) => text.startsWith(part),
  endsWith: (text, part) => text.endsWith(part),
};

let shared: Environment | undefined;

/** The environment that declares `call` and its attributes. Created on first use: most policies have no expression. */
export function environment(): Environment {
  shared ??= withSpelledValues(withLongTexts(withCalculations(createEnvironment())));
  return shared;
}

function createEnvironment(): Environment {
  return (
    new Environment({
      homogeneousAggregateLiterals: false,
      limits: { maxAstNodes: 512, maxDepth: 32, maxListElements: 256, maxMapEntries: 0, maxCallArguments: 4 },
    })
      .registerType('Json', CelJson)
      .registerFunction('size(Json): int', ({ length }: CelJson) => BigInt(length))
      .registerFunction('Json.size(): int', ({ length }: CelJson) => BigInt(length))
      .registerOperator('dyn in Json', (item: unknown, json: CelJson) => json.includes(item))
      .registerOperator('Json == string', (json: CelJson, text: string) => json.equals(text))
      .registerOperator('dyn<Json> in list<string>', (json: CelJson, texts: string[]) =>
        texts.some((text) => json.equals(text)),
      )
      .registerOperator('Json == list', compareJson)
      // `dyn` also matches numbers of a known type. Without it, two overloads would match the same operand, which is an
      // error.
      .registerOperator('dyn<double> in list<int>', (a: number, list: bigint[]) =>
        list.some((b) => Number(b) === a),
      )
      .registerOperator('dyn<int> in list<double>', (a: bigint, list: number[]) => list.includes(Number(a)))
      .registerOperator('int == double', (a: bigint, b: number) => Number(a) === b)
      .registerType('Call', {
        ctor: CallAttributes,
        fields: Object.fromEntries(Object.entries(ATTRIBUTES).map(([name, [type]]) => [name, type])),
      })
      .registerVariable('call', 'Call')
  );
}

/**
 * Registers mixed int and double arithmetic. JSON numbers are doubles, so `call.args.n + 1` would otherwise fail for
 * every call.
 */
function withCalculations(known: Environment): Environment {
  for (const [operator, calculate] of Object.entries(CALCULATIONS)) {
    known.registerOperator(`int ${operator} double: double`, (a: bigint, b: number) =>
      calculate(Number(a), b),
    );
    known.registerOperator(`double ${operator} int: double`, (a: number, b: bigint) =>
      calculate(a, Number(b)),
    );
  }
  return known;
}

/** Registers the operations on strings for long strings, which the library does not get as they are. */
function withLongTexts(known: Environment): Environment {
  type Text = CelJson | string;
  const read = (text: Text, characters?: number): string =>
    typeof text === 'string' ? text : text.read(characters);
  for (const [left, right] of [
    ['Json', 'string'],
    ['string', 'Json'],
    ['Json', 'Json'],
  ]) {
    for (const [name, test] of Object.entries(TEXT_TESTS))
      known.registerFunction(`${left}.${name}(${right}): bool`, (text: Text, part: Text) =>
        test(read(text, name === 'contains' ? text.length : part.length), read(part)),
      );
    for (const [operator, isOrdered] of Object.entries(ORDERINGS))
      known.registerOperator(`${left} ${operator} ${right}`, (a: Text, b: Text) =>
        isOrdered(read(a), read(b)),
      );
    known.registerOperator(`${left} + ${right}: string`, (a: Text, b: Text) => read(a) + read(b));
  }
  return known.registerOperator('Json == Json', (a: CelJson, b: CelJson) => a.read() === b.read());
}

/** Lets a string of the arguments stand for the number that it spells, as a query parameter does. */
function withSpelledValues(known: Environment): Environment {
  for (const type of ['int', 'double', 'bool']) {
    known.registerOperator(`dyn<string> == ${type}`, isSameValue);
    known.registerOperator(`dyn<Json> == ${type}`, (json: CelJson, value: Scalar) => json.equals(value));
  }
  for (const type of ['int', 'double']) {
    known.registerOperator(`dyn<string> in list<${type}>`, (text: string, values: Scalar[]) =>
      values.some((value) => isSameValue(text, value)),
    );
    known.registerOperator(`dyn<Json> in list<${type}>`, (json: CelJson, values: Scalar[]) =>
      values.some((value) => json.equals(value)),
    );
    for (const [operator, isOrdered] of Object.entries(ORDERINGS)) {
      known.registerOperator(`dyn<string> ${operator} ${type}`, (text: string, value: Scalar) =>
        isOrdered(toNumber(text), Number(value)),
      );
      known.registerOperator(`${type} ${operator} dyn<string>`, (value: Scalar, text: string) =>
        isOrdered(Number(value), toNumber(text)),
      );
    }
  }
  return known;
}
