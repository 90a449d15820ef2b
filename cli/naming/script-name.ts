// Finds the script that an interpreter runs, including through runners such as `uv run` and `npx`.

import { basename, dirname, resolve } from 'node:path';

/** Describes how to find the script in a launcher's command line. Each list is a space-separated string. */
type Launcher = {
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
  /** Whether the remaining arguments are a command, which may itself be an interpreter. */
  readonly startsCommand?: true;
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
  inline: '-c --call',
  startsCommand: true,
} as const;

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
    inline: '-c -s --command',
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
  { names: /^env$/, valued: '-u --unset -C --chdir', inline: '-S --split-string', startsCommand: true },
];

/** Sanitizes a string into a valid agent name. */
export function toAgentName(text: string): string {
  const name = text.replace(/[^A-Za-z0-9._-]/g, '-').slice(0, 63);
  return /^[A-Za-z0-9]/.test(name) ? name : 'agent';
}

/** Returns the path of a program or script without its folder and extension. */
export function commandName(path: string): string {
  return basename(path).replace(/\.[A-Za-z0-9]+$/, '');
}

/**
 * Returns the name of the script that an interpreter or runner executes, or undefined for other programs and for inline
 * code. The result may not be a valid agent name.
 */
export function scriptName([program = '', ...args]: readonly string[]): string | undefined {
  const launcher = launcherOf(program);
  const rest = launcher && skipOptions(launcher, args);
  if (launcher === undefined || rest === undefined) return undefined;
  const [target = '', ...others] = rest.words;
  if (rest.isModule) return target.replace(/\.__main__$/, '');
  const bare = target.replace(/(?<=[^/:])(?:@|==)[^/]*$/, '');
  return launcher.startsCommand && launcherOf(bare) ? scriptName([bare, ...others]) : nameOfFile(bare);
}

function launcherOf(program: string): Launcher | undefined {
  return LAUNCHERS.find(({ names }) => names.test(basename(program)));
}

function nameOfFile(path: string): string | undefined {
  // These paths change on every start, or do not identify a script.
  if (/^\/(?:dev\/(?:fd\/|stdin$)|proc\/)/.test(path)) return undefined;
  const file = basename(path) === '__main__.py' ? dirname(path) : path.replace(/^(?:npm|jsr):/, '');
  return commandName(basename(resolve(file)).replace(/^[._]+/, ''));
}

type Target = { readonly words: readonly string[]; readonly isModule?: true };

/**
 * Skips the launcher's options and returns the arguments starting at the script, or undefined if there is no script.
 */
function skipOptions(launcher: Launcher, args: readonly string[]): Target | undefined {
  const [word, ...rest] = args;
  if (word === undefined || word === '-') return undefined;
  const { option, value } = readOption(launcher, word);
  if (has(launcher.inline, option)) return undefined;
  if (has(launcher.module, option)) return toModule(value, rest);
  if (has(launcher.subcommands, word)) return skipOptions({ ...launcher, isDirect: true }, rest);
  if (has(launcher.valued, option) && value === '') return skipOptions(launcher, rest.slice(1));
  if (/^[-+]|^\w+=(?!=)/.test(word)) return skipOptions(launcher, rest);
  return launcher.subcommands === undefined || launcher.isDirect ? { words: args } : undefined;
}

function toModule(attached: string, words: readonly string[]): Target | undefined {
  const name = attached || words.find((word) => !word.startsWith('-'));
  return name === undefined ? undefined : { words: [name], isModule: true };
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
  const known = `${launcher.valued} ${launcher.inline} ${launcher.module}`;
  const at = word.split('').findIndex((letter, index) => index > 0 && has(known, `-${letter}`));
  return at < 0 ? { option: word, value: '' } : { option: `-${word[at]}`, value: word.slice(at + 1) };
}

function has(list: string | undefined, word: string): boolean {
  return list?.split(' ').includes(word) === true;
}
