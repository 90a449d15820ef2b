// The completion script for fish.

import type { CommandWords, FlagWords } from './command-words.ts';

/**
 * `__flyball_in NAME [COUNT]` succeeds when completing command NAME before any `--`. With COUNT, exactly that many
 * words must precede the cursor.
 */
const START = `function __flyball_in
    set -l words (commandline -opc)
    test "$words[2]" = "$argv[1]"; and not contains -- -- $words; and test -z "$argv[2]" -o "$argv[2]" = (count $words)
end
function __flyball_governed
    set -l words (commandline -opc | string escape) (commandline -ct)
    set -l dashes (contains -i -- -- $words[1..-2]); or return
    complete -C (string join -- ' ' $words[(math $dashes + 1)..-1])
end
complete -c flyball -e
complete -c flyball -f -a '(__flyball_governed)'
complete -c flyball -n '__flyball_in ""' -l help -d 'Show the help'
complete -c flyball -n '__flyball_in ""' -l version -d 'Show the version'`;

/** Generates the script. Arguments after `--` are completed as a separate command line. */
export function fishScript(commands: readonly CommandWords[]): string {
  return `${[START, ...commands.flatMap(commandLines)].join('\n')}\n`;
}

function commandLines({ name, summary, verbs, takesFiles, flags }: CommandWords): string[] {
  return [
    `'__flyball_in ""' -a ${name} -d ${quoted(summary)}`,
    ...(verbs.length === 0 ? [] : [`'__flyball_in ${name} 2' -a '${verbs.join(' ')}'`]),
    ...(takesFiles ? [`'__flyball_in ${name}' -F`] : []),
    ...flags.map((flag) => `'__flyball_in ${name}' ${flagOptions(flag)}`),
  ].map((line) => `complete -c flyball -n ${line}`);
}

function flagOptions({ names, summary, value, choices }: FlagWords): string {
  const named = names.map((name) => name.replace(/^--?/, (dashes) => (dashes === '-' ? '-s ' : '-l ')));
  const follows = { none: [], file: ['-r -F'], word: [`-x -a '${choices.join(' ')}'`] }[value];
  return [...named, ...follows, `-d ${quoted(summary)}`].join(' ');
}

function quoted(text: string): string {
  return `'${text.replace(/['\\]/g, '\\$&')}'`;
}
