// A vitest reporter that ends with every failed test, a line each, and the plain count: `N passed, N failed`.

import type { Reporter, TestModule } from 'vitest/node';

/** The maximum length of a message: enough for the seed of a property test, or for the expected value. */
const MAX_MESSAGE = 300;

export class CountReporter implements Reporter {
  onTestRunEnd(
    modules: readonly TestModule[],
    unhandledErrors: readonly { readonly message: string }[],
  ): void {
    let passed = 0;
    // A file or suite that fails before its tests, and an error outside of any test, count as failures too.
    const failures = unhandledErrors.map(({ message }) => toLine('outside of any test', message));
    for (const module of modules) {
      failures.push(...errorsOutsideTests(module));
      for (const test of module.children.allTests()) {
        const { state, errors = [] } = test.result();
        if (state === 'passed') passed += 1;
        if (state !== 'failed') continue;
        failures.push(toLine(`${module.relativeModuleId} > ${test.fullName}`, errors[0]?.message ?? ''));
      }
    }
    const count = `${passed} passed, ${failures.length} failed`;
    // After the other reporters, whatever their order.
    process.once('exit', () => process.stdout.write(`${[...failures, count].join('\n')}\n`));
  }
}

function errorsOutsideTests(module: TestModule): readonly string[] {
  const file = module.relativeModuleId;
  const ofSuites = [...module.children.allSuites()].flatMap((suite) =>
    suite.errors().map(({ message }) => toLine(`${file} > ${suite.fullName}`, message)),
  );
  return [...module.errors().map(({ message }) => toLine(file, message)), ...ofSuites];
}

function toLine(place: string, message: string): string {
  return `failed: ${place}: ${message.replace(/\s+/g, ' ').slice(0, MAX_MESSAGE)}`;
}
