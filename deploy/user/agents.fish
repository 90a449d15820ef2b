# The equivalent of agents.sh for fish: makes each installed agent start under `flyball run`.
set --global _flyball_files (builtin realpath --no-symlinks (status dirname))

# Also runs before each prompt, because an agent may have been installed.
function _flyball_wrap_agents --on-variable PATH --on-event fish_prompt --no-scope-shadowing
    test -e $_flyball_files/agent-wrapper; or return 0
    set --local wrappers $HOME/.config/flyball/bin
    set --local name
    for name in aider claude cline codex copilot gemini hermes opencode pi qwen
        if not test -e $wrappers/$name; and command --query $name
            command mkdir -p $wrappers; and command ln -sf $_flyball_files/agent-wrapper $wrappers/$name
        end
    end
    # Setting PATH calls this function again.
    test "$PATH[1]" = $wrappers; or set PATH $wrappers (string match --invert -- $wrappers $PATH)
    return 0
end

_flyball_wrap_agents
