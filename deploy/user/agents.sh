# For bash and zsh: makes each installed agent start under `flyball run`. See docs/guides/always-on.md#turn-it-on.
# The wrappers are programs in PATH, so that scripts, xargs and timeout find them too.

# Other shells read ~/.profile too.
[ -n "${BASH_VERSION-}${ZSH_VERSION-}" ] || return 0

# Nothing here may be exported, even if the caller has `set -a`.
case $- in *a*) set +a; _flyball_options=-a ;; *) _flyball_options=+a ;; esac
_flyball_files=$(CDPATH= builtin cd "$(dirname "${BASH_SOURCE:-$0}")" >/dev/null && pwd)
_flyball_agents=(aider claude cline codex copilot gemini hermes opencode pi qwen)

# Runs before each prompt, because an agent may have been installed, or a version manager may have changed PATH.
_flyball_wrap_agents() {
  local exit_code=$? wrappers=$HOME/.config/flyball/bin others=:${PATH-}: name
  [ -e "$_flyball_files/agent-wrapper" ] || return $exit_code
  while [[ $others == *":$wrappers:"* ]]; do others=${others%%":$wrappers:"*}:${others#*":$wrappers:"}; done
  others=${others#:}
  PATH=${others%:}
  for name in "${_flyball_agents[@]}"; do
    if [ ! -e "$wrappers/$name" ] && _flyball_find_program "$name" >/dev/null; then
      command mkdir -p "$wrappers" && command ln -sf "$_flyball_files/agent-wrapper" "$wrappers/$name"
    fi
  done
  PATH=$wrappers:$PATH
  return $exit_code
}

# The rest handles a line that changes PATH and then starts an agent. Permanent functions with the agents' names would
# be simpler, but would change the results of `which claude` and of `claude & kill $!`.

# Virtual environments and nvm call `hash -r` after they change PATH, also in a function or a subshell.
typeset -f hash >/dev/null || function hash {
  # A snapshot of this shell may lack the functions whose names start with an underscore.
  if [ "$*" = -r ] && typeset -f _flyball_wrap_agents >/dev/null; then _flyball_wrap_agents; fi
  builtin hash "$@"
}

if [ -n "${ZSH_VERSION-}" ]; then
  _flyball_find_program() { whence -p "$1"; }

  # Programs that search PATH for the command in their arguments.
  _flyball_launchers=(caffeinate env nice nohup timeout xargs)

  # zsh has no hook between the commands of `a && b`, so an agent or its launcher in such a place is a function until the
  # next prompt. $3 is the line with normalized spacing, and with newlines for semicolons.
  _flyball_before_line() {
    emulate -L zsh
    local name MATCH MBEGIN MEND match mbegin mend
    # A separator, and then the keywords and assignments that may precede the name of a command.
    local start=$'[&|(\n][[:space:]]*((if|elif|while|until|!|[[:alnum:]_]+=([^ ]*|"[^"]*"|\'[^\']*\')) )*'
    if [[ " $3 " =~ "[^[:alnum:]](${(j:|:)_flyball_agents})[^[:alnum:]]" ]]; then
      for name in $_flyball_agents $_flyball_launchers; do
        [[ "$3 " =~ "$start${name}[[:space:])]" ]] || continue
        typeset -f $name >/dev/null || functions[$name]="_flyball_start $name \"\$@\""
      done
    fi
    # A later hook of the prompt may have changed PATH again.
    _flyball_wrap_agents
  }

  _flyball_start() {
    _flyball_wrap_agents || :
    command "$@"
  }

  _flyball_before_prompt() {
    emulate -L zsh
    local name
    for name in $_flyball_agents $_flyball_launchers; do
      [[ ${functions[$name]-} != *_flyball_start* ]] || unfunction $name
    done
    _flyball_wrap_agents
  }

  autoload -Uz add-zsh-hook
  add-zsh-hook precmd _flyball_before_prompt
  add-zsh-hook preexec _flyball_before_line
else
  _flyball_find_program() { type -P "$1"; }

  # Must succeed, or bash would skip the command under `extdebug`.
  _flyball_before_command() {
    [[ ${PATH-} == "${HOME-}/.config/flyball/bin:"* ]] || _flyball_wrap_agents || :
  }

  _flyball_before_prompt() {
    local exit_code=$?
    # bash has only one DEBUG trap, so take it only if it is free at the first prompt. The argument preserves $_.
    [ -n "${_flyball_prompted-}" ] || [ -n "$(trap -p DEBUG)" ] || trap '_flyball_before_command "$_"' DEBUG
    _flyball_prompted=1
    _flyball_wrap_agents
    return $exit_code
  }

  # Only a traced function sees the shell's DEBUG trap.
  declare -ft _flyball_before_prompt
  if [[ ${PROMPT_COMMAND[*]-} != *_flyball_before_prompt* ]]; then
    PROMPT_COMMAND=${PROMPT_COMMAND:+$PROMPT_COMMAND$'\n'}_flyball_before_prompt
  fi
fi
_flyball_wrap_agents
set $_flyball_options
