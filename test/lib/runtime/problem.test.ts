import { describe, expect, it } from 'vitest';
import { PROBLEMS, Problem, toProblem } from '../../../lib/runtime/problem.ts';

describe('the table of problem codes', () => {
  it('maps every code to a distinct gRPC code and HTTP status', () => {
    const rows = Object.values(PROBLEMS);
    expect(new Set(rows.map((row) => row.grpcCode)).size).toBe(rows.length);
    expect(new Set(rows.map((row) => row.httpStatus)).size).toBe(rows.length);
  });

  it('contains no gRPC or HTTP success codes', () => {
    for (const row of Object.values(PROBLEMS)) {
      expect(row.httpStatus).toBeGreaterThanOrEqual(400);
      expect(row.grpcCode).toBeGreaterThan(0);
      expect(row.grpcCode).toBeLessThanOrEqual(16);
    }
  });

  it('never marks a client error as retryable', () => {
    expect(PROBLEMS.INVALID.retryable).toBe(false);
    expect(PROBLEMS.FORBIDDEN.retryable).toBe(false);
    expect(PROBLEMS.UNAVAILABLE.retryable).toBe(true);
  });
});

describe('a Problem', () => {
  const cause = new Error('key sk-secret was refused');

  it('exposes its cause only to logs', () => {
    const problem = new Problem('UNAVAILABLE', 'the registry does not answer', cause);
    expect(problem.cause).toBe(cause);
    expect(JSON.stringify(problem)).toBe('{"code":"UNAVAILABLE","message":"the registry does not answer"}');
    expect(String(problem)).toBe('Problem: the registry does not answer');
    expect(problem.meaning).toEqual({ grpcCode: 14, httpStatus: 503, retryable: true });
  });

  it('is passed through unchanged when caught', () => {
    const problem = new Problem('NOT_FOUND', 'no such policy');
    expect(toProblem(problem)).toBe(problem);
  });

  it.each([cause, 'a string', undefined, null, { message: 'sk-secret' }])(
    'hides the details of other thrown values',
    (thrown) => {
      const problem = toProblem(thrown);
      expect(problem.code).toBe('INTERNAL');
      expect(JSON.stringify(problem)).not.toContain('secret');
      if (thrown !== undefined) expect(problem.cause).toBe(thrown);
    },
  );
});
