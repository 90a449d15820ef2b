// Sets up the CEL library, which parses, type-checks and evaluates expressions. Only this folder imports it.

import { Environment } from '@marcbachmann/cel-js';
import { ATTRIBUTES, CallAttributes } from './attributes.ts';
import { CelJson, compareJson } from './json.ts';

const CALCULATIONS: Readonly<Record<string, (a: number, b: number) => number>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
};

let shared: Environment | undefined;

/** The environment that declares `call` and its attributes. Created on first use: most policies have no expression. */
export function environment(): Environment {
  shared ??= withCalculations(createEnvironment());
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
      .registerFunction('Json.startsWith(string): bool', ({ text }: CelJson, start: string) =>
        text.startsWith(start),
      )
      .registerFunction('Json.endsWith(string): bool', ({ text }: CelJson, end: string) => text.endsWith(end))
      .registerOperator('dyn in Json', (item: unknown, json: CelJson) => json.includes(item))
      .registerOperator('Json == string', (json: CelJson, text: string) => json.equals(text))
      .registerOperator('dyn<Json> in list<string>', (json: CelJson, texts: string[]) =>
        texts.some((text) => json.equals(text)),
      )
      .registerOperator('Json == Json', compareJson)
      .registerOperator('Json == list', compareJson)
      // `dyn` also matches numbers of a known type. Without it, two overloads would fit an argument, which is an error.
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

/** Numbers in JSON are decimals: without these, `call.args.n + 1` would be an error for every call. */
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
