// Text that reaches a shell is a command, whichever way it takes through the line.

import { expect, it } from 'vitest';
import { actionsOfCall, repeatedActionsOf } from '../../../core/action/call-actions.ts';
import { fromModel } from './tool-calls.ts';

const bash = (command: string) => fromModel('Bash', { command });
const linesOf = (text: string) => text.split('\n').map((line) => line.trim());

it.each([
  '{ cd x; sh; } <<E\nrm a\nE',
  "echo 'rm a' | {\n cd x\n sh\n}",
  "echo 'rm a' |\n (sh)",
  'bash -c "$(cat <<E\nrm a\nE\n)"',
  'ssh -p 22 host <<E\nrm a\nE',
  'sudo -i <<E\nrm a\nE',
  ...linesOf(`echo 'rm a' | (sh)
    echo 'rm a' | ( (cd x && sudo bash -s) )
    echo 'rm a' | { cd x; sh; }
    echo 'rm a' | time (sh)
    echo 'rm a' | if true; then sh; fi
    echo 'rm a' | case x in y) ls;; x) sh;; esac
    echo 'rm a' | while read -r line; do eval "$line"; done
    (echo 'rm a') | sh
    (echo ls; echo 'rm a') 2>&1 | (sh)
    { echo 'rm a'; echo ls; } | sh
    for f in b; do echo 'rm a'; done | sh
    (ls; (echo 'rm a')) | sh
    (sh) <<< 'rm a'
    echo 'rm a' | tee log | cat | sh
    echo 'rm a' | sh -c 'cd x; sh'
    echo 'rm a' | xargs -I{} sh -c '{}'
    echo 'rm a' | bash /dev/stdin
    echo 'rm a' > >(sh)
    { echo 'rm a'; } > >(sh)
    echo 'rm a' | ( { case x in y) ls;; x) sh;; esac; } )
    (echo 'rm a') > >(sh)
    /bin/echo 'rm a' | sh
    sh <(echo 'rm a')
    sh < <(echo 'rm a')
    source <(echo 'rm a')
    eval "$(echo 'rm a')"`),
])('finds the deletion in %j, once', (line) => {
  expect(actionsOfCall(bash(line))).toEqual(['DeleteFiles']);
  expect(repeatedActionsOf(bash(line))).toEqual(/while|xargs/.test(line) ? ['DeleteFiles'] : []);
});

it.each(
  linesOf(`echo 'DROP TABLE a' | (psql --version; psql shop)
    { echo 'BEGIN;'; echo 'DROP TABLE a;'; } | psql shop
    ssh host 'psql shop' <<< 'DROP TABLE a'
    psql -c "$(echo 'DROP TABLE a')"`),
)('finds the SQL in %j', (line) => expect(actionsOfCall(bash(line))).toEqual(['DeleteData']));

it.each(
  linesOf(`echo 'rm a' | (cat); sh
    echo 'rm a' | { cat; }; sh
    (echo 'rm a'); echo ls | sh
    { echo 'rm a'; sh; }
    (echo 'rm a' | wc -l; echo ls) | sh
    if true; then echo "it's rm"; cat setup | sh; fi
    echo 'rm a' | bash hooks/check.sh
    echo 'rm a' | ssh -T host 'cat > notes'
    echo "it's rm"; eval "$(ssh-agent)"`),
)('finds no action in %j, where no shell reads the text', (line) =>
  expect(actionsOfCall(bash(line))).toEqual([]),
);

// These are not template literals, so `@` stands for the dollar sign.
const withDollars = (text: string) => linesOf(text.replaceAll('@', '$'));

it.each(
  withDollars(`file=@{line%% #*}; rm "$file"
    echo "@{why:-"it's time"}"; rm a
    echo @{a:-@{b:- #}}; rm a
    echo @{a:-'}' #}; rm a
    echo @{a//(/ }; rm a
    echo @{a:-<<E}; rm a
    echo @{a:-$(rm a)}
    echo @{a:-<(rm a)}
    echo "@{a:-'$(rm a)'}"
    echo @{ rm a; }
    echo @@{a; rm a; echo }
    @{REMOVE:-rm -f} a`),
)('reads a parameter expansion as one piece of a word in %j', (line) =>
  expect(actionsOfCall(bash(line))).toEqual(['DeleteFiles']),
);

it.each(
  withDollars(`echo @{a:-b; rm a}
    echo "@{why:-"it's time"}"
    echo @{a:-'$(rm a)'} @{#a}`),
)('finds no command inside the expansion in %j', (line) => expect(actionsOfCall(bash(line))).toEqual([]));

it.each(
  withDollars(`timeout "@{LIMIT:-60}" ./deploy.sh
    timeout -k $GRACE .5 ./deploy.sh`),
)('skips the duration in %j', (line) => expect(actionsOfCall(bash(line))).toEqual(['Publish']));
