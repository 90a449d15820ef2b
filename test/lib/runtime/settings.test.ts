import { describe, expect, it } from 'vitest';
import {
  boolean,
  bytes,
  duration,
  oneOf,
  port,
  secret,
  string,
} from '../../../lib/runtime/setting-parsers.ts';
import { readSettings, type SettingsSource, type SettingsTable } from '../../../lib/runtime/settings.ts';
import { describeFlags } from '../../../lib/runtime/settings-reference.ts';
import { renderSettings } from '../../../scripts/reference/settings.ts';

const TABLE = {
  port: { flag: '--port', env: 'FLYBALL_PORT', parser: port(), default: '15580', doc: 'Port for calls.' },
  holdMax: {
    flag: '--hold-max',
    env: 'FLYBALL_HOLD_MAX',
    parser: duration(),
    default: '2s',
    doc: 'Longest hold.',
  },
  bodyMax: { env: 'FLYBALL_BODY_MAX', parser: bytes(), default: '32MiB', doc: 'Largest body | cap.' },
  logLevel: {
    flag: '--log-level',
    parser: oneOf(['debug', 'info']),
    default: 'info',
    doc: 'How much is logged.',
  },
  agent: { flag: '--agent', parser: string('NAME'), doc: 'Name of the agent.' },
  token: { env: 'FLYBALL_TOKEN', parser: secret(string()), default: 'none', doc: 'Token of the gateway.' },
} as const satisfies SettingsTable;

function given(flags: Record<string, string>, env: Record<string, string> = {}): SettingsSource {
  return { flag: new Map(Object.entries(flags)), env: new Map(Object.entries(env)) };
}

describe('reading settings', () => {
  it('uses defaults for unset values', () => {
    const read = readSettings(TABLE, given({}));
    expect(read.kind === 'valid' && read.settings).toMatchObject({
      port: 15_580,
      holdMax: 2_000,
      bodyMax: 33_554_432,
      logLevel: 'info',
      agent: undefined,
    });
  });

  it('prefers a flag to a variable, and a variable to the default', () => {
    const both = readSettings(TABLE, given({ '--port': '1' }, { FLYBALL_PORT: '2', FLYBALL_HOLD_MAX: '5s' }));
    expect(both.kind === 'valid' && both.settings).toMatchObject({ port: 1, holdMax: 5_000 });
  });

  it.each([
    'eyJhbGciOiJFZERTQSJ9.eyJzdWIiOiJhIn0.SECRET',
    'Bearer eyJhbGciOiJFZERTQSJ9.eyJzdWIiOiJhIn0.SECRET',
    '-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----',
    '{"keys": [{"d": "SECRET"}]}',
  ])('rejects a credential passed in place of a file path, and does not print the credential: %#', (text) => {
    const table = { file: { env: 'FLYBALL_KEY', parser: string('FILE'), doc: 'A key.' } };
    expect(readSettings(table, given({}, { FLYBALL_KEY: text }))).toEqual({
      kind: 'invalid',
      problems: [
        'FLYBALL_KEY: expected a path, but got the contents of a file: save them to a file and pass its path',
      ],
    });
    expect(readSettings(table, given({}, { FLYBALL_KEY: 'eyJ.alice.token' })).kind).toBe('valid');
  });

  it('rejects a removed variable and names its successor, even if that is set too', () => {
    const table = { file: { env: 'NEW', removedEnv: 'OLD', parser: string('FILE'), doc: 'A file.' } };
    const rejected = { kind: 'invalid', problems: ['OLD is no longer supported: rename it to NEW'] };
    expect(readSettings(table, given({}, { OLD: 'a' }))).toEqual(rejected);
    expect(readSettings(table, given({}, { OLD: 'a', NEW: 'b' }))).toEqual(rejected);
    expect(readSettings(table, given({}, { OLD: '', NEW: 'b' }))).toMatchObject({ settings: { file: 'b' } });
  });

  it('treats an empty variable as unset, but not an empty flag', () => {
    expect(readSettings(TABLE, given({}, { FLYBALL_PORT: '' })).kind).toBe('valid');
    expect(readSettings(TABLE, given({ '--port': '' })).kind).toBe('invalid');
  });

  it('reports all errors together, each under the flag or variable that set the value', () => {
    const read = readSettings(
      TABLE,
      given(
        { '--port': '99999', '--log-level': 'loud' },
        { FLYBALL_BODY_MAX: '1 MB', FLYBALL_HOLD_MAX: '2' },
      ),
    );
    expect(read).toEqual({
      kind: 'invalid',
      problems: [
        '--port: the value "99999" is not a valid port; expected an integer from 0 to 65535',
        'FLYBALL_HOLD_MAX: the value "2" is not a valid duration; expected a number with a unit (ms, s, m, h), such as 250ms or 1h30m',
        'FLYBALL_BODY_MAX: the value "1 MB" is not a valid size; expected an integer with a unit (B, KiB, MiB, GiB), such as 32MiB',
        '--log-level: the value "loud" must be one of debug, info',
      ],
    });
  });

  it("shows each value's source and redacts secrets", () => {
    const read = readSettings(TABLE, given({ '--agent': 'reviewer' }, { FLYBALL_TOKEN: 'sk-live-1' }));
    expect(read.kind === 'valid' && read.inUse).toEqual([
      { name: 'port', origin: 'default', text: '15580' },
      { name: 'holdMax', origin: 'default', text: '2s' },
      { name: 'bodyMax', origin: 'default', text: '32MiB' },
      { name: 'logLevel', origin: 'default', text: 'info' },
      { name: 'agent', origin: '--agent', text: 'reviewer' },
      { name: 'token', origin: 'FLYBALL_TOKEN', text: '[secret]' },
    ]);
    expect(JSON.stringify(read)).not.toContain('sk-live');
    expect(read.kind === 'valid' && read.settings.token.reveal()).toBe('sk-live-1');
  });

  it('never quotes an invalid secret', () => {
    const read = readSettings(TABLE, given({}, { FLYBALL_TOKEN: 'sk-live-1\n' }));
    expect(read.kind).toBe('invalid');
    expect(JSON.stringify(read)).not.toContain('sk-live');
  });

  it('sanitizes and truncates an invalid value in the error', () => {
    const read = readSettings(TABLE, given({ '--port': `\u001b[2J${'9'.repeat(10_000)}` }));
    expect(read.kind === 'invalid' && read.problems[0]?.length).toBeLessThan(200);
    expect(JSON.stringify(read)).not.toContain('u001b');
  });

  it('throws on a default that does not parse', () => {
    const table = { port: { flag: '--port', parser: port(), default: 'http', doc: 'x' } } as const;
    expect(() => readSettings(table, given({}))).toThrow('the default of setting port is not a valid port');
  });
});

describe('settings help', () => {
  it('lists each flag with its format, default and variable', () => {
    expect(describeFlags(TABLE).map(Object.values)).toEqual([
      ['--port PORT', 'Port for calls.', '[default 15580, FLYBALL_PORT]'],
      ['--hold-max DURATION', 'Longest hold.', '[default 2s, FLYBALL_HOLD_MAX]'],
      ['--log-level debug|info', 'How much is logged.', '[default info]'],
      ['--agent NAME', 'Name of the agent.', ''],
    ]);
  });

  it('shows a boolean flag without a value', () => {
    const table = {
      once: { flag: '--once', parser: boolean(), default: 'false', doc: 'Print once.' },
    } as const;
    expect(describeFlags(table)).toEqual([{ typed: '--once', doc: 'Print once.', facts: '' }]);
  });

  it('documents a shared value format once per setting when the settings interpret it differently', () => {
    const row = (flag: string, hint: string) => ({
      flag,
      parser: { ...boolean(), form: 'X', hint },
      doc: '',
    });
    const page = renderSettings({ a: row('--a', 'this'), b: row('--b', 'that') });
    expect(page).toContain('- `X` of `--a`: this\n- `X` of `--b`: that');
  });

  it('lists every setting in the reference and omits secret defaults', () => {
    const page = renderSettings(TABLE);
    expect(page).toContain('| `--port` | `FLYBALL_PORT` | `PORT` | `15580` | Port for calls. |');
    expect(page).toContain('| - | `FLYBALL_BODY_MAX` | `BYTES` | `32MiB` | Largest body \\| cap. |');
    expect(page).toContain('| - | `FLYBALL_TOKEN` | `TEXT` (secret) | - | Token of the gateway. |');
    expect(page).toContain('- `DURATION`: a number with a unit (ms, s, m, h)');
    for (const row of page.split('\n').filter((line) => line.startsWith('|'))) {
      expect(row.match(/(?<!\\)\|/g)).toHaveLength(6);
    }
  });
});
