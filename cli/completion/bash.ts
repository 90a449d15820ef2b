// The completion script for bash. It does not need the bash-completion package, and it works without bash 4, which
// macOS lacks.

import type { CommandWords, FlagWords } from './command-words.ts';

/** Generates the script. If there are no candidates and `files` is set, bash falls back to file name completion. */
export function bashScript(commands: readonly CommandWords[]): string {
  return `_flyball() {
  local cur=\${COMP_WORDS[COMP_CWORD]} prev=\${COMP_WORDS[COMP_CWORD-1]} words= files= verbs= flags= i
  COMPREPLY=()
  for ((i = 1; i < COMP_CWORD; i++)); do
    [[ \${COMP_WORDS[i]} == -- ]] || continue
    if ((i + 1 == COMP_CWORD)) && [[ $cur != */* ]]; then COMPREPLY=($(compgen -c -- "$cur")); fi
    return 0
  done
  # Bash splits --flag=value into three words.
  if [[ $cur == = ]]; then cur=; elif [[ $prev == = ]]; then prev=\${COMP_WORDS[COMP_CWORD-2]}; fi
  if ((COMP_CWORD == 1)); then
    verbs='${commands.map(({ name }) => name).join(' ')}' flags='--help --version'
  else
    case \${COMP_WORDS[1]} in
${commands.map(commandCase).join('\n')}
    esac
  fi
  if [[ $cur == -* ]]; then words=$flags; elif ((COMP_CWORD <= 2)); then words="$words $verbs"; fi
  COMPREPLY=($(compgen -W "$words" -- "$cur"))
  [[ $files ]] || compopt +o default 2>/dev/null
  return 0
}
complete -o default -F _flyball flyball
`;
}

function commandCase({ name, verbs, takesFiles, flags }: CommandWords): string {
  const names = flags.map(({ names: [long] }) => long).join(' ');
  return [
    `    ${name}) case $prev in`,
    ...flags.flatMap(valueCase),
    `      *) verbs='${verbs.join(' ')}' flags='${names}' files=${takesFiles ? 1 : ''} ;;`,
    '      esac ;;',
  ].join('\n');
}

function valueCase({ names, value, choices }: FlagWords): string[] {
  if (value === 'none') return [];
  return [`      ${names.join('|')}) ${value === 'file' ? 'files=1' : `words='${choices.join(' ')}'`} ;;`];
}
