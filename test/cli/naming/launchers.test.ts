// A program that only starts the agent does not change the agent's name, and so gives it no new budget.

import { expect, it } from 'vitest';
import { defaultAgentName } from '../../../cli/naming/default-name.ts';

/** Splits at spaces, except in single quotes. */
const nameOf = (line: string): string =>
  defaultAgentName(Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word));

it.each([
  ...[
    'timeout 60 claude',
    '/usr/bin/timeout -k 5 --signal TERM --foreground 1.5h claude -p hi',
    'gtimeout -s9 9 claude',
  ],
  ...[
    'env -i -u A B=c claude',
    `env -S 'A=b claude -p'`,
    'nice claude',
    'nice -n -5 claude',
    'nice -10 claude',
  ],
  ...[
    'nohup claude',
    'stdbuf -oL -e 0 claude',
    'setsid -fw claude',
    'ionice -c idle -n 7 claude',
    'chrt -f 10 claude',
  ],
  ...[
    'sudo -Eu ann -- claude',
    'sudo --user=ann A=b claude',
    'doas -u ann claude',
    'time -f %e -o t.txt claude',
  ],
  ...[
    'caffeinate -dit 3600 claude',
    'taskset -c 0,1 claude',
    'flock -w 5 /tmp/a.lock claude',
    `flock a.lock -c 'claude'`,
  ],
  ...[
    'xvfb-run -a -s -ac claude',
    `watch -n 60 'claude -p hi'`,
    'op run --env-file .env -- claude',
    'dotenv -e .env -- claude',
  ],
  ...['direnv exec . claude', 'mise exec node@24 -- claude', 'aws-vault exec work -- claude'],
  ...[
    'nohup nice -n 5 timeout 60 env A=b stdbuf -oL claude',
    'uv run timeout 5 claude',
    'timeout 5 uv run claude',
  ],
  ...[
    'npx -y @anthropic-ai/claude-code@latest',
    'timeout 9 pnpm dlx @anthropic-ai/claude-code',
    `npx -c 'claude -p hi'`,
  ],
  ...[
    `sh -c 'claude -p "a b"'`,
    `bash -lc 'cd app && exec timeout 5 claude'`,
    `zsh -c 'git pull; A=b claude | tee log'`,
  ],
  ...[
    `sh -c 'exec "$@"' sh claude`,
    `sh -c '"$0" -p hi' claude`,
    `sh -c 'while true; do claude; sleep 5; done'`,
  ],
  ...[`sudo -u ann sh -c 'nice claude'`, `su ann -c 'claude'`, `script -qc 'claude' /dev/null`],
  ...['flyball run --budget 5/day -- claude', 'flyball run --agent claude -- python a.py'],
])('%s is the agent claude', (line) => {
  expect(nameOf(line)).toBe('claude');
});

it.each([
  ['timeout 60 python -u review.py', 'review'],
  ['timeout 60 ./review.sh claude', 'review'],
  ['nice npm start', 'npm'],
  ['env A=b npm start', 'npm'],
  ['uv run python -c a', 'python'],
  ['uvx aider-chat', 'aider'],
  ['uv run claude.py', 'claude'],
  [`sh -c '. ./env.sh && ./review'`, 'review'],
  [`sh -c 'git pull && python review.py "$(date)"'`, 'review'],
  ['my-tool timeout 60 claude', 'my-tool'],
  // The agent cannot be told from these.
  ['timeout 60', 'timeout'],
  ['sudo -i', 'sudo'],
  ['op signin', 'op'],
  [`sh -c './a; ./b'`, 'sh'],
  [`sh -c '$AGENT -p hi'`, 'sh'],
  [`sh -c 'claude "hi'`, 'sh'],
  [`sh -c '"$0" "$@"' sh -c '"$0" "$@"'`, 'sh'],
])('%s is the agent %s', (line, name) => {
  expect(nameOf(line)).toBe(name);
});
