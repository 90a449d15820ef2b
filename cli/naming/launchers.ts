// The programs that start an agent, and where the agent is in their arguments.

import { basename } from 'node:path';

/** Describes how to find the script in a launcher's command line. Each list is a space-separated string. */
export type Launcher = {
  readonly names: RegExp;
  /** The first argument must be one of these, unless `isDirect` is set. */
  readonly subcommands?: string;
  readonly isDirect?: true;
  /** Options whose value is the next argument. */
  readonly valued?: string;
  /** Options and subcommands that mean that the command line has no script. */
  readonly inline?: string;
  /** Options whose value is the module to run. */
  readonly module?: string;
  /** Options that are followed by a shell command line. */
  readonly line?: string;
  /** Whether the remaining arguments are a command, which may itself be an interpreter. */
  readonly startsCommand?: true;
  /** Whether the launcher only changes how that command runs, and never names a package or a script. */
  readonly isWrapper?: true;
  /** Whether one argument of its own precedes the command, such as a duration. */
  readonly hasOperand?: true;
  /** Whether it passes that command to a shell. */
  readonly usesShell?: true;
  /** Whether the command begins only after `--`. */
  readonly needsDashes?: true;
};

const NODE_VALUED =
  '-r --require --import --loader --experimental-loader -C --conditions --env-file --env-file-if-exists --title ' +
  '--input-type --inspect-port --watch-path --disable-warning --unhandled-rejections --dns-result-order ' +
  '--redirect-warnings --openssl-config --icu-data-dir --allow-fs-read --allow-fs-write --localstorage-file';

const UV_VALUED =
  '-p --python -w --with --with-editable --with-requirements --from --project --directory --package --extra --group ' +
  '--no-extra --no-group --only-group --env-file --index --default-index -i --index-url --extra-index-url -f ' +
  '--find-links --cache-dir --config-file --color --exclude-newer --link-mode --prerelease --resolution -P ' +
  '--upgrade-package --refresh-package --reinstall-package --python-platform --index-strategy';

const PACKAGE_RUNNER = {
  valued: '-p --package -w --workspace --registry --prefix --cache -C --dir -F --filter --cwd',
  line: '-c --call',
  startsCommand: true,
} as const;

const WRAPPERS: readonly Launcher[] = [
  { names: /^(?:nohup|setsid|command|cross-env|chronic|unbuffer)$/ },
  { names: /^exec$/, valued: '-a' },
  { names: /^g?env$/, valued: '-u --unset -C --chdir -P -a --argv0', line: '-S --split-string' },
  { names: /^g?timeout$/, valued: '-k --kill-after -s --signal', hasOperand: true },
  { names: /^g?time$/, valued: '-f --format -o --output' },
  { names: /^g?nice$/, valued: '-n --adjustment' },
  { names: /^ionice$/, valued: '-c --class -n --classdata' },
  { names: /^g?stdbuf$/, valued: '-i --input -o --output -e --error' },
  { names: /^(?:chrt|taskset)$/, valued: '-T -P -D', hasOperand: true },
  { names: /^caffeinate$/, valued: '-t -w' },
  { names: /^systemd-inhibit$/, valued: '--what --who --why --mode' },
  { names: /^watch$/, valued: '-n --interval -q --equexit', usesShell: true },
  {
    names: /^xvfb-run$/,
    valued: '-e --error-file -f --auth-file -n --server-num -p -s --server-args -w --wait',
  },
  {
    names: /^flock$/,
    valued: '-w --wait --timeout -E --conflict-exit-code',
    line: '-c --command',
    hasOperand: true,
  },
  { names: /^(?:su|script)$/, valued: '-s --shell -g --group', line: '-c --command', hasOperand: true },
  {
    names: /^(?:sudo|doas)$/,
    valued:
      '-u --user -g --group -C --close-from -D --chdir -h --host -p --prompt -R --chroot -r --role -t --type -T ' +
      '--command-timeout',
  },
  { names: /^direnv$/, subcommands: 'exec', hasOperand: true },
  { names: /^(?:dotenvx?|op|doppler|infisical|aws-vault|mise)$/, needsDashes: true },
  { names: /^flyball$/, subcommands: 'run', module: '--agent', needsDashes: true },
];

const LAUNCHERS: readonly Launcher[] = [
  {
    names: /^(?:(?:python|pypy)[\d.]*[tw]?|py)$/,
    valued: '-W -X --check-hash-based-pycs',
    inline: '-c',
    module: '-m',
  },
  { names: /^(?:node|nodejs)$/, valued: NODE_VALUED, inline: '-e --eval -p --print --run --test' },
  {
    names: /^(?:tsx|ts-node(?:-esm)?|vite-node|jiti)$/,
    subcommands: 'watch',
    isDirect: true,
    inline: '-e --eval -p --print --test',
    valued: `${NODE_VALUED} --tsconfig -P --project -O --compilerOptions --include --exclude --ignore`,
  },
  {
    names: /^deno$/,
    subcommands: 'run serve task x',
    isDirect: true,
    inline: 'eval repl test --eval',
    valued:
      '-c --config --import-map --cert --location --seed --ext -L --log-level --preload --port --host --cwd',
  },
  {
    names: /^bun$/,
    subcommands: 'run x',
    isDirect: true,
    inline: '-e --eval -p --print repl test exec',
    valued:
      '-r --preload --require --import --env-file --cwd -d --define -l --loader -F --filter --conditions --port',
    startsCommand: true,
  },
  {
    names: /^(?:sh|bash|dash|zsh|ksh|fish)$/,
    valued: '-o +o -O +O --rcfile --init-file',
    inline: '-s',
    line: '-c --command',
  },
  { names: /^ruby[\d.]*$/, valued: '-I -r -C -E', inline: '-e' },
  { names: /^perl[\d.]*$/, valued: '-I -M -m', inline: '-e -E' },
  { names: /^php[\d.]*$/, valued: '-c -d -z', inline: '-r -a' },
  {
    names: /^uv$/,
    subcommands: 'run tool',
    inline: 'install uninstall upgrade list',
    valued: UV_VALUED,
    module: '-m --module',
    startsCommand: true,
  },
  { names: /^uvx$/, valued: UV_VALUED, startsCommand: true },
  {
    names: /^(?:poetry|pipenv|pdm|hatch|pipx|pixi|conda|mamba|micromamba)$/,
    subcommands: 'run',
    startsCommand: true,
    valued: '-C --directory -P --project -n --name -p --prefix -e --env --environment --spec --python --cwd',
  },
  { names: /^(?:npx|bunx|pnpx)$/, ...PACKAGE_RUNNER },
  { names: /^(?:npm|pnpm|yarn)$/, subcommands: 'exec x dlx', ...PACKAGE_RUNNER },
  ...WRAPPERS.map((wrapper): Launcher => ({ ...wrapper, isWrapper: true })),
];

/** What a launcher starts. For a `line`, the first word is that line, and the others are its parameters. */
export type Launched = { readonly kind: 'command' | 'module' | 'line'; readonly words: readonly string[] };

export function launcherOf(program: string): Launcher | undefined {
  return LAUNCHERS.find(({ names }) => names.test(basename(program)));
}

/** Skips the launcher's options, and returns the arguments from the script on, or undefined without a script. */
export function skipOptions(launcher: Launcher, args: readonly string[]): Launched | undefined {
  const [word, ...rest] = args;
  if (word === undefined || word === '-') return undefined;
  const { option, value } = readOption(launcher, word);
  if (has(launcher.inline, option)) return undefined;
  if (has(launcher.module, option)) return toModule(value, rest);
  if (has(launcher.line, option)) return toLine(value, rest);
  if (has(launcher.subcommands, word)) return skipOptions({ ...launcher, isDirect: true }, rest);
  if (has(launcher.valued, option) && value === '') return skipOptions(launcher, rest.slice(1));
  return skipPlainWord(launcher, word, rest);
}

/** Continues at a word that is neither a subcommand nor an option with a value. */
function skipPlainWord(launcher: Launcher, word: string, rest: readonly string[]): Launched | undefined {
  const { hasOperand, needsDashes, ...others } = launcher;
  if (needsDashes) return word === '--' ? skipOptions(others, rest) : skipOptions(launcher, rest);
  if (/^[-+]|^\w+=(?!=)/.test(word)) return skipOptions(launcher, rest);
  if (launcher.subcommands !== undefined && !launcher.isDirect) return undefined;
  if (hasOperand) return skipOptions(others, rest);
  const words = [word, ...rest];
  return launcher.usesShell ? { kind: 'line', words: [words.join(' ')] } : { kind: 'command', words };
}

/** In `sh -ce LINE`, the letters after the option are further options, so they count only if nothing else follows. */
function toLine(attached: string, words: readonly string[]): Launched {
  const isOptions = /^[a-z]*$/.test(attached) && words.length > 0;
  const at = words.findIndex((word) => !word.startsWith('-'));
  return { kind: 'line', words: isOptions ? words.slice(Math.max(at, 0)) : [attached] };
}

function toModule(attached: string, words: readonly string[]): Launched | undefined {
  const name = attached || words.find((word) => !word.startsWith('-'));
  return name === undefined ? undefined : { kind: 'module', words: [name] };
}

/**
 * Parses a group of short options such as `-uXdev`. Returns the first option that is not a plain switch, and its
 * attached value.
 */
function readOption(launcher: Launcher, word: string): { readonly option: string; readonly value: string } {
  if (!/^-[^-]/.test(word)) {
    const [option = '', ...value] = word.split('=');
    return { option, value: value.join('=') };
  }
  const known = `${launcher.valued} ${launcher.inline} ${launcher.module} ${launcher.line}`;
  const at = word.split('').findIndex((letter, index) => index > 0 && has(known, `-${letter}`));
  return at < 0 ? { option: word, value: '' } : { option: `-${word[at]}`, value: word.slice(at + 1) };
}

function has(list: string | undefined, word: string): boolean {
  return list?.split(' ').includes(word) === true;
}
