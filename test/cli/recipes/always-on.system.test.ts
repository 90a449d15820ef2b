// Runs the always-on recipe under the real systemd, from the first command to uninstalling.

import { expect, it } from 'vitest';
import { scriptOf } from '../../../e2e/manual.ts';
import { LOG_IN, MOCK_URL, runOnLaptop } from './laptop.ts';

const ALWAYS_ON = scriptOf('docs/guides/always-on.md#turn-it-on', { '--daily-usd 5': '--daily-usd 0.04' });
const BASE_URLS = scriptOf('docs/guides/user-service.md#base-urls-for-an-editor', {
  '--service-urls': '--service-urls >&2',
});
const ON_LINUX = scriptOf('docs/guides/user-service.md#on-linux') + BASE_URLS;

/**
 * The mock is the user's gateway. The confirmation code is stored outside the home folder, as a user would store it.
 */
const CONFIGURE = `start_mock; wait_for ${MOCK_URL}
(export OPENAI_BASE_URL=${MOCK_URL}
${ALWAYS_ON}${scriptOf('docs/guides/user-service.md#write-the-settings')}) | sed -n 's/^Your confirmation code: //p' > /run/code
`;

const READY = 'wait_for http://127.0.0.1:15584';

const PAYMENTS = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: payments}
spec:
  requireApproval: [{tools: [pay]}]
`;

/** The payment can finish before the approval is confirmed, so its status is printed only after both have ended. */
const APPROVE_A_PAYMENT = `curl -so /dev/null -w 'payment %{http_code}\\n' -d '{}' http://127.0.0.1:15580/@me/upstream/bank/pay > /run/payment & payment=$!
until id=$(flyball approvals | grep -om1 '^[^ ]*') && [ -n "$id" ]; do kill -0 $payment; sleep 0.05; done
flyball approve $id < /dev/null || echo 'no approval without the code'
if [ -s /run/payment ]; then echo 'the payment was not held' >&2; exit 1; fi
flyball approve $id < /run/code; wait $payment; cat /run/payment
`;

/** Defines a command that installs the agent under a known name, in a folder. */
const INSTALL_AGENT = `install_agent() {
  mkdir -p $1; { echo '#!/run/bin/python'; cat agent.py; } > $1/$2; chmod +x $1/$2
}`;

const CALLS_BY_AGENT = `flyball usage --since today --by agent --json | grep -o '"agent":"[a-z]*","calls":[0-9]*' | sort`;

it.each(['bash', 'zsh'])(
  "in %s, typing an agent's name is enough, also after it was installed or PATH has changed",
  async (shell) => {
    const typed = [
      'claude typed',
      'command -v codex || echo "no codex"',
      'cp later/codex ~/.local/bin/',
      `sh -c 'timeout 60 codex scripted'`,
      'PATH=~/later:$PATH',
      'codex moved',
      'FLYBALL_ALWAYS_ON=false codex exempt',
      '(exit 7)',
      'echo "status $?, $OPENAI_BASE_URL"',
    ];
    const { stdout } = await runOnLaptop(
      [
        `start_mock; wait_for ${MOCK_URL}; export OPENAI_BASE_URL=${MOCK_URL} SHELL=/bin/${shell}`,
        `${INSTALL_AGENT}; install_agent ~/.local/bin claude; install_agent later codex`,
        `${shell} -e recipe > /dev/null; ${shell} -i < typed`,
        CALLS_BY_AGENT,
        `(${scriptOf('docs/guides/uninstall.md#remove-the-files')}) > /dev/null; ${shell} -ic 'claude uninstalled'`,
      ],
      { files: { recipe: ALWAYS_ON, typed: `${typed.join('\n')}\n` } },
    );
    expect(stdout.split('\n')).toEqual([
      ...['typed 200', 'no codex', 'scripted 429', 'moved 429', 'exempt 200', `status 7, ${MOCK_URL}`],
      ...['"agent":"claude","calls":1', '"agent":"codex","calls":0', 'uninstalled 200', ''],
    ]);
  },
);

it('a setup with --shell-only works in fish, and so does uninstalling', async () => {
  const recipe = `flyball init ~/.config/flyball/policies --daily-usd 0.04 < /dev/null
SHELL=fish flyball always-on on --shell-only
source ~/.local/lib/node_modules/flyball/deploy/user/agents.fish
`;
  const { stdout } = await runOnLaptop(
    [
      `start_mock; wait_for ${MOCK_URL}; export OPENAI_BASE_URL=${MOCK_URL}`,
      `${INSTALL_AGENT}; install_agent ~/.local/bin claude`,
      `fish recipe | tail -n 1; fish -c 'claude later'; fish uninstall >&2; find ~ -iname '*flyball*'`,
    ],
    {
      files: {
        recipe: `${recipe}claude first`,
        uninstall: scriptOf('docs/guides/uninstall.md#remove-the-files'),
      },
    },
  );
  expect(stdout).toBe('first 200\nlater 429\n');
});

it('a shell that was set up for 0.4 keeps its base URLs, and its agents share the budget under their own names', async () => {
  const { stdout } = await runOnLaptop([
    LOG_IN,
    CONFIGURE.replace('0.04', '0.08'),
    scriptOf('docs/guides/user-service.md#on-linux'),
    `${INSTALL_AGENT}; install_agent ~/.local/bin claude`,
    'set -a; . ~/.local/lib/node_modules/flyball/deploy/user/flyball.conf; set +a',
    'env | grep _flyball || python agent.py script; claude first second',
    `systemctl --user stop flyball; ${CALLS_BY_AGENT}`,
  ]);
  expect(stdout).toBe(
    'script 200\nfirst 200\nsecond 429\n"agent":"claude","calls":1\n"agent":"me","calls":1\n',
  );
});

it('a user service governs terminals and an editor, accepts only the saved confirmation code, and uninstalls completely', async () => {
  const { stdout, stderr } = await runOnLaptop(
    [
      LOG_IN,
      CONFIGURE,
      'echo FLYBALL_UPSTREAMS=bank=http://127.0.0.1:9000 >> ~/.config/flyball/service.env',
      ON_LINUX,
      'in_terminal() { (. ~/.bashrc; "$@"); }',
      'in_terminal python agent.py terminal',
      // The service manager now has the base URLs. It passes them to an editor, and to the service itself.
      `log_out; log_in; ${READY}`,
      'systemd-run --user --quiet --wait --pipe --same-dir /run/bin/python agent.py editor',
      `for guess in '' - "$(sed -n 's/^FLYBALL_CONFIRMATION=sha256://p' ~/.config/flyball/service.env)"; do
        echo "$guess" | flyball budget add daily-budget 2 || echo 'no top-up'; done`,
      'grep -rlF "$(cat /run/code)" ~/.config ~/.local/state /run/journal || echo "the code is in no file"',
      `(${scriptOf('docs/guides/user-service.md#use-the-service', { 'budget 2': 'budget 2 < /run/code' })})`,
      'in_terminal flyball run --join http://127.0.0.1:15580 -- python agent.py joined',
      'in_terminal flyball run --budget 0.04 -- python agent.py nested nested',
      APPROVE_A_PAYMENT,
      'systemctl --user restart flyball',
      'flyball usage --since today --by model --json | tr -d " \\n"; echo',
      scriptOf('docs/guides/uninstall.md#remove-the-files'),
      'curl -s http://127.0.0.1:15580 || echo "nothing listens"',
      'log_out; log_in; bash -lic env | grep _BASE_URL || systemctl --user show-environment | grep _BASE_URL || echo "no variables"',
      'echo "left: $(find ~ /tmp -iname "*flyball*"; find ~ -name .bashrc -o -name .profile)."',
    ],
    { files: { '.config/flyball/policies/payments.yaml': PAYMENTS } },
  );
  expect(stdout).toContain(
    'terminal 200\neditor 429\nno top-up\nno top-up\nno top-up\nthe code is in no file\n',
  );
  expect(stdout).toContain('always-on/daily-budget was increased by 2.00');
  expect(stdout).toContain('joined 200\nnested 200\nnested 429\n');
  expect(stderr).toContain('limits: $0.04 for this run; policies always-on, payments');
  expect(stdout).toMatch(/no approval without the code\n.* approved request .*\npayment 404\n/s);
  expect(stdout).toContain('"model":"gpt-5","calls":3,');
  expect(stdout).toContain('nothing listens\nno variables\nleft: .\n');
});

it('the doctor passes a healthy service, and reports an invalid policy or a service that is down', async () => {
  const doctor = `(. ~/.bashrc; flyball doctor | grep -v prices-old | cut -d: -f1); echo ---`;
  const { stdout } = await runOnLaptop([
    LOG_IN,
    CONFIGURE,
    ON_LINUX,
    doctor,
    'sed -i s/period/peroid/ ~/.config/flyball/policies/limits.yaml',
    doctor,
    'systemctl --user restart flyball || echo "the start failed"',
    doctor,
  ]);
  expect(stdout).toMatch(
    /^---\n(error policy-invalid\n)+---\nthe start failed\n(error policy-invalid\n)+error join-fails\n---\n$/,
  );
});

it('running the recipe again replaces the confirmation code', async () => {
  const install = [CONFIGURE, ON_LINUX];
  const { stdout } = await runOnLaptop([
    LOG_IN,
    ...install,
    'mv /run/code /run/old; . ~/.bashrc; set +e; trap - ERR',
    CONFIGURE.replace(/^start_mock.*/, '').replace(/export .*/, ''),
    ON_LINUX,
    'python agent.py; grep -c flyball ~/.bashrc',
    'for code in old code; do flyball budget add daily-budget 2 < /run/$code > /dev/null; echo $code $?; done',
  ]);
  expect(stdout).toBe('agent 200\n2\nold 125\ncode 0\n');
});

/** Reads the property list as launchd would, and starts its program. */
const LAUNCHCTL = `launchctl() {
  [ $1 = bootstrap ] || return 113
  mkdir -p ~/Library/Logs
  env -i HOME=$HOME /run/bin/python -c 'import os, plistlib, sys
words = plistlib.load(open(sys.argv[1], "rb"))["ProgramArguments"]
os.execv(words[0], words)' "$3" &
}`;

it("the launchd agent's command starts the same service", async () => {
  const { stdout } = await runOnLaptop([
    CONFIGURE,
    LAUNCHCTL,
    scriptOf('docs/guides/user-service.md#on-macos'),
    `SHELL=/bin/zsh; ${BASE_URLS}`,
    `zsh -c '. ~/.zshrc; python agent.py first second'`,
    'flyball budget add daily-budget 2 < /run/code',
  ]);
  expect(stdout).toContain('first 200\nsecond 429\nalways-on/daily-budget was increased by 2.00');
});
