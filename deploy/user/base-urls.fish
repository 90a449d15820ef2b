# The equivalent of flyball.conf for fish.
source (status dirname)/agents.fish
# A shell inside a run keeps the base URLs of that run.
if test "$FLYBALL_ALWAYS_ON" != false; or test -z "$FLYBALL_URL"
    export (string match --invert '#*' <$_flyball_files/base-urls.conf)
end
