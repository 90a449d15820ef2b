// The completion script for zsh. It works both when it is evaluated and as the file `_flyball` in `$fpath`.

import { quoteForShell } from '../../core/common/shell-quote.ts';
import type { CommandWords, FlagWords } from './command-words.ts';

/** Generates the script. Arguments after `--` are completed as a separate command line. */
export function zshScript(commands: readonly CommandWords[]): string {
  return `#compdef flyball
_flyball() {
  local dashes=\${words[(i)--]}
  if ((dashes < CURRENT)); then
    shift $dashes words
    ((CURRENT -= dashes))
    _normal
    return
  fi
  if ((CURRENT == 2)); then
    local -a names=(
${commands.map(({ name, summary }) => `      ${quoteForShell(`${name}:${summary}`)}`).join('\n')}
    )
    if [[ $PREFIX == -* ]]; then compadd -- --help --version; else _describe command names; fi
    return
  fi
  shift words
  ((CURRENT--))
  case $words[1] in
${commands.map(commandCase).join('\n')}
  esac
}
if [[ $funcstack[1] == _flyball ]]; then _flyball "$@"; else compdef _flyball flyball; fi
`;
}

function commandCase({ name, verbs, takesFiles, flags }: CommandWords): string {
  const specs = [
    ...flags.flatMap(flagSpecs),
    ...(verbs.length === 0 ? [] : [`1:argument:(${verbs.join(' ')})`]),
    // Use `false` as the action, because it produces no completions. With an empty action, zsh would show a message and
    // would not insert a flag.
    takesFiles ? '*:file:_files' : '*:argument:false',
  ];
  return `  ${name}) _arguments \\\n${specs.map((spec) => `    ${quoteForShell(spec)}`).join(' \\\n')} ;;`;
}

function flagSpecs({ names, summary, value, choices }: FlagWords): string[] {
  const about = `[${summary.replace(/[\\[\]:]/g, '\\$&')}]`;
  if (value === 'none') return names.map((name) => name + about);
  const action = value === 'file' ? '_files' : choices.length === 0 ? ' ' : `(${choices.join(' ')})`;
  // The `*` prefix makes a flag repeatable.
  return names.map((name) => `*${name}=${about}:value:${action}`);
}
