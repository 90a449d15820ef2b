// A vitest reporter that ends a run with the most expensive files, a line for each test that was skipped or failed, and
// the plain count: `N passed, N failed`. `.ci/run` collects these lines.

import { relative } from 'node:path';
import type { Reporter, TestCase, TestModule, TestSpecification, Vitest } from 'vitest/node';

/** The maximum length of a message: enough for the seed of a property test, or for the received value. */
const MAX_MESSAGE = 1_000;

const LISTED_FILES = 20;

/** What test/cpu-time.ts records for each file. */
export type FileCost = { readonly cpuSeconds?: number };

/** Vitest adds the file that was running to an error that nothing caught. */
type UnhandledError = { readonly message: string; readonly VITEST_TEST_PATH?: string };

export class SummaryReporter implements Reporter {
  /** Whether tests are selected by name or by line. Vitest reports the tests that a filter excludes as skipped. */
  #isFiltered = false;

  onInit({ config }: Vitest): void {
    this.#isFiltered = config.testNamePattern !== undefined;
  }

  onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.#isFiltered ||= specifications.some(({ testLines }) => Boolean(testLines?.length));
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly UnhandledError[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const inState = (state: string): TestCase[] => tests.filter((test) => test.result().state === state);
    const skipped = this.#isFiltered ? [] : inState('skipped').map((test) => `skipped: ${nameOf(test)}`);
    // A file or suite that fails before its tests, and an error outside of any test, count as failures too.
    const failures = [
      ...unhandledErrors.map(({ message, VITEST_TEST_PATH: file }) =>
        toFailure(
          file === undefined ? 'outside of any test' : `${relative('.', file)}, outside of any test`,
          message,
        ),
      ),
      ...modules.flatMap(errorsOutsideTests),
      ...inState('failed').map((test) => toFailure(nameOf(test), describeError(test))),
    ];
    if (this.#isFiltered && inState('skipped').length === tests.length) {
      failures.push('failed: no test of these files has that name; ONLY=PATH selects files of any tier');
      process.exitCode = 1;
    }
    const count = `${inState('passed').length} passed, ${failures.length} failed`;
    const lines = [...listMostExpensive(modules), ...skipped, ...failures, count];
    // Print on exit, so that this follows the output of all other reporters.
    process.once('exit', () => process.stdout.write(`${lines.join('\n')}\n`));
  }
}

function listMostExpensive(modules: readonly TestModule[]): readonly string[] {
  if (modules.length < 2) return [];
  const format = (seconds: number): string => seconds.toFixed(1).padStart(7);
  const lines = modules
    .map((module) => ({ module, cpuSeconds: (module.meta() as FileCost).cpuSeconds ?? 0 }))
    .toSorted((a, b) => b.cpuSeconds - a.cpuSeconds)
    .slice(0, LISTED_FILES)
    .map(({ module, cpuSeconds }) => {
      const { collectDuration, duration } = module.diagnostic();
      return `${format((collectDuration + duration) / 1_000)} s wall ${format(cpuSeconds)} s CPU  ${module.relativeModuleId}`;
    });
  return ['the most expensive files, with their imports and child processes:', ...lines];
}

function errorsOutsideTests(module: TestModule): readonly string[] {
  const file = module.relativeModuleId;
  const ofSuites = [...module.children.allSuites()].flatMap((suite) =>
    suite.errors().map(({ message }) => toFailure(`${file} > ${suite.fullName}`, message)),
  );
  return [...module.errors().map(({ message }) => toFailure(file, message)), ...ofSuites];
}

function nameOf(test: TestCase): string {
  return `${test.module.relativeModuleId} > ${test.fullName}`;
}

/** Vitest cuts the values in a message to 40 characters, which seldom shows why a test failed. */
function describeError(test: TestCase): string {
  const { message = '', actual } = test.result().errors?.[0] ?? {};
  return actual !== undefined && message.includes('…') ? `${message}; received ${actual}` : message;
}

function toFailure(place: string, message: string): string {
  return `failed: ${place}: ${message.replace(/\s+/g, ' ').slice(0, MAX_MESSAGE)}`;
}
