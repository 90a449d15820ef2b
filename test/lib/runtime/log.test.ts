import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createTextLog } from '../../../cli/terminal/text-log.ts';
import type { LineWriter } from '../../../lib/runtime/line-writer.ts';
import {
  createLog,
  describeError,
  LOG_FIELDS,
  type Log,
  type LogFields,
  type LogLevel,
} from '../../../lib/runtime/log.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { createOperatorLog } from '../../../operator/operator-log.ts';

function writerInto(lines: string[]): LineWriter {
  return {
    write: (line) => {
      lines.push(line);
      return true;
    },
    close: () => Promise.resolve(),
  };
}

function logInto(lines: string[], level: LogLevel = 'debug'): Log {
  return createLog({ process: 'sidecar', level, writer: writerInto(lines) });
}

function logged(fields: LogFields): Record<string, unknown> {
  const lines: string[] = [];
  logInto(lines).info('something happened', fields);
  expect(lines).toHaveLength(1);
  expect(lines[0]?.endsWith('}\n')).toBe(true);
  // Our log lines are always JSON objects.
  return JSON.parse(lines[0] ?? '') as Record<string, unknown>;
}

describe('a log line', () => {
  it('is one JSON object with level, time, process, message and the given fields', () => {
    const { time, timestamp, ...rest } = logged({ upstream: 'openai', status: 200, durationMs: 12 });
    expect(rest).toEqual({
      level: 'info',
      process: 'sidecar',
      upstream: 'openai',
      status: 200,
      durationMs: 12,
      msg: 'something happened',
    });
    expect(time).toBeTypeOf('number');
    expect(timestamp).toBe(new Date(Number(time)).toISOString());
  });

  it('contains only allowlisted fields', () => {
    const smuggled = {
      prompt: 'my prompt',
      authorization: 'Bearer k',
      body: {},
      upstream: { url: 'x' },
      error: undefined,
    };
    // Bypass the type checker, as untyped code would.
    expect(Object.keys(logged(smuggled as unknown as LogFields)).sort()).toEqual([
      'level',
      'msg',
      'process',
      'time',
      'timestamp',
    ]);
  });

  it('has no field for a prompt, a body, an argument, a header, a key or a path', () => {
    expect(
      LOG_FIELDS.filter((name) => /prompt|body|arg|header|key|token|path|query|secret/i.test(name)),
    ).toEqual([]);
  });

  it('contains only printable strings of bounded length', () => {
    const line = logged({ agent: `a\u001b[31m\n${'x'.repeat(1_000)}` });
    expect(line.agent).toHaveLength(256);
    expect(line.agent).toMatch(/^a\[31mx+…$/);
  });

  it.each<{ level: LogLevel; count: number }>([
    { level: 'debug', count: 4 },
    { level: 'info', count: 3 },
    { level: 'warn', count: 2 },
    { level: 'error', count: 1 },
  ])('is dropped if its severity is below the configured level ($level)', ({ level, count }) => {
    const lines: string[] = [];
    const log = logInto(lines, level);
    for (const each of ['debug', 'info', 'warn', 'error'] as const) log[each]('something happened');
    expect(lines).toHaveLength(count);
  });
});

const HOSTILE = `a\u001b[2J\u009b31m\r\n"\\ %s %o \u202e é 😀`;

describe("the operator's log", () => {
  it.each<[string, LogFields | undefined]>([
    ['no fields', undefined],
    ['every field', Object.fromEntries(LOG_FIELDS.map((name, at) => [name, [name, at, true][at % 3]]))],
    [`odd texts ${HOSTILE}`, { agent: HOSTILE, name: 'x'.repeat(999), count: Number.NaN, bytes: 1e21 }],
    ['an error', { error: new Problem('UNAVAILABLE', 'no answer', new SyntaxError('my prompt')) }],
    ['fields that pino knows', { err: new Error('my prompt'), msg: 'my prompt', level: 1 } as LogFields],
  ])("is byte-identical to a sidecar's log at every level: case %#", (message, fields) => {
    vi.setSystemTime(Date.now());
    onTestFinished(() => void vi.useRealTimers());
    const [ofPino, own]: [string[], string[]] = [[], []];
    const logs = [
      createOperatorLog('operator', writerInto(ofPino)),
      createLog({ process: 'operator', level: 'info', writer: writerInto(own) }),
    ];
    for (const log of logs)
      for (const level of ['debug', 'info', 'warn', 'error'] as const) log[level](message, fields);
    expect(ofPino).toHaveLength(3);
    expect(ofPino).toEqual(own);
    expect(ofPino.join()).not.toContain('my prompt');
  });
});

describe('the plain-text log', () => {
  function said(level: LogLevel, message: string, fields?: LogFields): string {
    let text = '';
    createTextLog({
      err: (more) => {
        text += more;
      },
    })[level](message, fields);
    return text;
  }

  it('prints only warnings and errors, with their fields', () => {
    expect([
      said('info', 'all is well'),
      said('warn', 'a limit shrinks', { policy: 'default/db', limit: 'calls' }),
      said('error', 'every call is denied'),
    ]).toEqual([
      '',
      'flyball: warning: a limit shrinks (limit: calls, policy: default/db)\n',
      'flyball: every call is denied\n',
    ]);
  });

  it('writes one line without control characters for any input', () => {
    const error = new Problem('INVALID', HOSTILE);
    expect(said('warn', HOSTILE, { name: HOSTILE, error })).toMatch(/^[^\p{Cc}\p{Cf}]+\n$/u);
  });

  it("logs a third-party error's name and location, but not its message", () => {
    const error = new Problem('UNAVAILABLE', 'no answer', new SyntaxError('my prompt'));
    expect(said('error', 'stop failed', { error })).toMatch(
      /^flyball: stop failed \(cause: no answer: SyntaxError at \S+log\.test\.ts\S*:\d+:\d+\)\n$/,
    );
  });
});

describe('an error in the log', () => {
  it('shows the message and the safe parts of the causes if the error is a Problem', () => {
    const cause = Object.assign(new Error('connect ECONNREFUSED 127.0.0.1:1'), {
      code: 'ECONNREFUSED',
      syscall: 'connect',
    });
    expect(describeError(new Problem('UNAVAILABLE', 'the upstream does not answer', cause))).toMatchObject({
      name: 'Problem',
      code: 'UNAVAILABLE',
      message: 'the upstream does not answer',
      cause: { name: 'Error', code: 'ECONNREFUSED', message: 'connect ECONNREFUSED 127.0.0.1:1' },
    });
  });

  it('shows the location but not the message of a third-party error, because the message may quote a prompt', () => {
    let caught: unknown;
    try {
      JSON.parse('my secret prompt');
    } catch (error) {
      caught = error;
    }
    const described = describeError(caught);
    expect(described.name).toBe('SyntaxError');
    expect(described.frames).toContain('log.test.ts');
    expect(JSON.stringify(described)).not.toContain('secret');
  });

  it('does not have its message mistaken for a stack trace', () => {
    const error = new Error('x\n    at secret (file.ts:1:1)');
    expect(JSON.stringify(describeError(error))).not.toContain('secret');
    error.message = 'changed';
    error.stack = `Error: x\n    at my secret prompt\n${error.stack ?? ''}`;
    expect(JSON.stringify(describeError(error))).not.toContain('my secret');
  });

  it.each(['my prompt', 7, undefined, null, { prompt: 'my prompt' }])(
    'shows only the type of a thrown value that is not an Error',
    (thrown) => {
      expect(describeError(thrown)).toEqual({ name: typeof thrown });
    },
  );

  it('is serialized even if its cause is circular', () => {
    const error = new Error('x');
    error.cause = error;
    expect(JSON.stringify(describeError(error)).split('"name"')).toHaveLength(6);
  });
});
