// The files in deploy/user/ under real shells. A stand-in for `flyball run` shows which starts were wrapped.

import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, existsSync, lstatSync, readFileSync, symlinkSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { createFolder } from '../../folder.ts';
import { folderOf } from '../../temporary-folder.ts';

const ROOT = `${import.meta.dirname}/../../..`;
const SOURCE = `${ROOT}/deploy/user`;
const BASE_URLS = readFileSync(`${SOURCE}/base-urls.conf`, 'utf8')
  .match(/^\w+=.*/gm)
  ?.sort();
const AGENT = '#!/bin/sh\necho "bare $1"\n';
const SET_PATH = 'export PATH="$HOME/other:$PATH"\n';
const PACKAGE = "Jo's files/flyball";

const installed = createFolder({
  [`${PACKAGE}/bin/flyball`]: `#!/bin/sh
[ "$1" = run ] || exec '${process.execPath}' "\${0%/*}/../dist/bundle/main.js" "$@"
for last; do :; done; echo "governed $last"
`,
});
afterAll(installed.remove);
for (const path of ['package.json', 'deploy/user', 'dist/bundle', 'examples/policies'])
  cpSync(`${ROOT}/${path}`, installed.pathOf(`${PACKAGE}/${path}`), {
    recursive: true,
    filter: (file) => !file.endsWith('.map'),
  });
const FLYBALL = installed.pathOf(`${PACKAGE}/bin/flyball`);
chmodSync(FLYBALL, 0o755);
const FILES = installed.pathOf(`${PACKAGE}/deploy/user`);

/** In a script, `$FLYBALL` is the installed command, and `$FILES` is its copy of deploy/user/. */
function createHome(shell: string, files: Record<string, string> = {}) {
  const home = folderOf({
    'bin/claude': AGENT,
    'other/claude': AGENT,
    '.venv/bin/aider': AGENT,
    // Without this folder, fish generates completions in the background.
    '.local/share/fish/generated_completions/.keep': '',
    '.zshenv': 'unsetopt global_rcs\n',
    ...files,
  });
  const env = {
    FILES,
    FLYBALL,
    HOME: home.path,
    SHELL: `/bin/${shell}`,
    PATH: `${home.path}/bin:/usr/bin:/bin`,
  };
  const run = (script: string, input = '') => {
    // A new session keeps interactive shells away from the terminal of the test run. Node's standard input is a
    // socket, which bash and fish treat specially, so `cat` turns it into a pipe.
    const options = { env, input, cwd: home.path, encoding: 'utf8', timeout: 30_000 } as const;
    const { stdout, stderr } = spawnSync('setsid', ['--wait', 'sh', '-ec', `cat | { ${script}; }`], options);
    return { lines: stdout.split('\n').filter(Boolean), stderr };
  };
  run('chmod -R +x .');
  const type = (...lines: string[]) =>
    run(`"$FLYBALL" always-on on --shell-only >&2; ${shell} -i`, `${lines.join('\n')}\n`).lines;
  return { home, run, type };
}

describe('flyball.conf', () => {
  const COPY = 'mkdir -p .config/environment.d; cp "$FILES/flyball.conf" .config/environment.d/';

  it.each([
    '/usr/lib/systemd/user-environment-generators/30-systemd-environment-d-generator',
    ...['dash', 'bash', 'zsh'].flatMap((shell) => [
      `${shell} -euc 'set -a; . "$FILES/flyball.conf"; env'`,
      `${shell} -euc '. .config/environment.d/flyball.conf; env'`,
    ]),
  ])('sets the base URLs without an error in: %s', (reader) => {
    const script = `${COPY}; SYSTEMD_LOG_TARGET=console ${reader} | grep -E '_BASE_URL|_flyball' | sort`;
    expect(createHome('sh').run(script)).toEqual({ lines: BASE_URLS, stderr: '' });
  });
});

describe.each(['bash', 'zsh', 'fish'])('in %s', (shell) => {
  const VENV = 'python3 -m venv --without-pip .venv';
  const ACTIVATE = `source .venv/bin/activate${shell === 'fish' ? '.fish' : ''}`;

  it.each([
    `${ACTIVATE} && aider`,
    `${ACTIVATE}; timeout 9 aider`,
    'export PATH="$HOME/other:$PATH"; claude',
    'export PATH="$HOME/.venv/bin:$PATH" && true | aider',
    'export PATH="$HOME/other:$PATH" && A=1 B="two words" claude',
    'export PATH="$HOME/other:$PATH" && timeout 9 claude',
    'export PATH="$HOME/other:$PATH"; env A=1 claude',
    'export PATH="$HOME/other:$PATH"; ! claude',
  ])('an agent is governed if its own line changes PATH: %s', (line) => {
    expect(createHome(shell).type(VENV, `${line} start`)).toEqual(['governed start']);
  });

  it('agents remain programs, and a missing one is not found', () => {
    const { home, type } = createHome(shell);
    expect(type('true; claude start; codex', 'true && command -v claude; command -v codex')).toEqual([
      'governed start',
      home.pathOf('.config/flyball/bin/claude'),
    ]);
  });

  it('one command turns always-on on for the shell that runs it, and off even in an open terminal', () => {
    const { run } = createHome(shell === 'zsh' ? 'bash' : 'zsh');
    const typed = [
      'claude first',
      '"$FLYBALL" always-on | grep Typing',
      '"$FLYBALL" always-on off >&2',
      'claude second',
    ];
    const script = `${shell} -c '"$FLYBALL" always-on on </dev/null >&2; true'; ${shell} -i`;
    expect(run(script, `${typed.join('\n')}\n`).lines).toEqual([
      'governed first',
      'Typing claude is governed',
      'bare second',
    ]);
  });

  it('the base URLs are set, except inside a run', () => {
    const print = `${shell} -ic env | grep _BASE_URL | sort`;
    const script = `"$FLYBALL" always-on on --shell-only --service-urls >&2; ${print}; FLYBALL_ALWAYS_ON=false FLYBALL_URL=u ${print}`;
    expect(createHome(shell).run(script).lines).toEqual(BASE_URLS);
  });
});

describe.each(['bash', 'zsh'])('in %s', (shell) => {
  it("the user's own function of an agent's name is kept", () => {
    const typed = ['claude() { echo own; }', 'true; claude', 'claude'];
    expect(createHome(shell).type(...typed)).toEqual(['own', 'own']);
  });

  it.each(['if claude start; then :; fi', 'echo "$(claude start)"'])(
    'an agent is governed after a change of PATH in: %s',
    (command) => {
      expect(createHome(shell).type(`PATH=~/other:$PATH; ${command}`)).toEqual(['governed start']);
    },
  );

  it('a login shell that is not interactive is governed', () => {
    const { run } = createHome(shell, { '.profile': SET_PATH, '.zprofile': SET_PATH });
    const script = `for each in on off; do "$FLYBALL" always-on $each --shell-only >&2; ${shell} -lc 'claude start'; done`;
    expect(run(script).lines).toEqual(['governed start', 'bare start']);
  });

  it('the last status and the last argument are kept', () => {
    expect(createHome(shell).type('false a; echo $? $_', 'false b', 'echo $? $_')).toEqual(['1 a', '1 b']);
  });
});

it("bash keeps the user's DEBUG trap, and still governs an agent after an activation", () => {
  const { type } = createHome('bash', { '.bashrc': 'trap : DEBUG\n' });
  expect(
    type('python3 -m venv --without-pip .venv', '(. .venv/bin/activate; aider start)', 'trap -p DEBUG'),
  ).toEqual(['governed start', "trap -- ':' DEBUG"]);
});

it.each<[string, Record<string, string>]>([
  ['bash', { '.bash_profile': SET_PATH, '.profile': '' }],
  ['bash', { '.profile': `${SET_PATH}\n\n` }],
  ['zsh', { '.zshenv': 'unsetopt global_rcs; echo hello; ZDOTDIR=~/"z sh"\n', 'z sh/.zshrc': SET_PATH }],
  ['fish', { '.config/fish/config.fish': SET_PATH }],
])('a login shell is governed, and uninstalling restores its files: %s with %j', (shell, files) => {
  const { home, run } = createHome(shell, files);
  const start = `${shell} -lic 'claude start'`;
  expect(
    run(`for each in on on; do "$FLYBALL" always-on $each --shell-only; done; ${start}`).lines,
  ).toContain('governed start');
  expect(run('dash -lec true').stderr).toBe('');
  expect(
    run(`for each in 'on --service-urls' off; do "$FLYBALL" always-on $each --shell-only; done; ${start}`)
      .lines,
  ).toContain('bare start');
  for (const [name, text] of Object.entries(files))
    expect(readFileSync(home.pathOf(name), 'utf8')).toBe(text);
  expect(existsSync(home.pathOf('.config/fish/conf.d/flyball.fish'))).toBe(false);
});

it('uninstalling removes the lines of earlier recipes through a link, and reports an edited line', () => {
  const [agents, conf] = ['agents.sh', 'flyball.conf'].map((name) => `'/a/flyball/deploy/user/${name}'`);
  const { home, run } = createHome('bash', {
    rc: `one\n\n[ ! -r ${conf} ] || { set -a; . ${conf}; set +a; }\n\n[ ! -r ${agents} ] || . ${agents}\ntwo\n`,
    '.zshrc': `[ ! -r ${agents} ] || . ${agents}; three\n`,
  });
  symlinkSync('rc', home.pathOf('.bashrc'));
  expect(run('"$FLYBALL" always-on off --shell-only').stderr).toMatch(/^[^\n]*\.zshrc still loads Flyball/);
  expect(readFileSync(home.pathOf('rc'), 'utf8')).toBe('one\n\ntwo\n');
  expect(lstatSync(home.pathOf('.bashrc')).isSymbolicLink()).toBe(true);
});

it('uninstalling on a full disk leaves a startup file whole', () => {
  const { home, run } = createHome('bash', { '.bashrc': 'mine\n' });
  run(
    `"$FLYBALL" always-on on --shell-only; ulimit -f 0; trap '' XFSZ; "$FLYBALL" always-on off --shell-only`,
  );
  expect(readFileSync(home.pathOf('.bashrc'), 'utf8')).toMatch(/^mine\n.*agents\.sh/s);
});

it('an unsupported shell is reported', () => {
  expect(createHome('tcsh').run('"$FLYBALL" always-on on --shell-only').stderr).toContain(
    '"/bin/tcsh" is not supported',
  );
});
