// Loops in which some results are new, and the healthy work that resembles them most.

import { call, edit, noun, type PatternTurn, pick, prose, sh, turn } from './pattern.ts';

type Pattern = (n: number) => PatternTurn;

const NUDGE = 'Please proceed with the task. If you believe that it is complete, call the submit tool.';
const fenced = (command: string, user: string): PatternTurn => ({
  says: `\`\`\`sh\n${command}\n\`\`\``,
  user,
});

/** One tool call, and then long responses that are each followed by the message `user`. */
const essays =
  (user: string): Pattern =>
  (n) =>
    n === 0 ? turn(sh('cat task.md', prose(n, 3))) : { says: prose(n, 50), user };

/** Each loop with the number of its first held call. */
export const REPEATING: [name: string, heldAt: number, Pattern][] = [
  [
    'the same listing with an occasional new search',
    13,
    (n) => turn(n % 6 === 5 ? sh(`grep -r ${noun(n)}`, prose(n, 1)) : sh('ls', 'a.txt b.txt')),
  ],
  [
    'the same edit and the same script, which prints a new process id',
    12,
    (n) => turn(n % 2 ? sh('python solve.py', `process ${4711 + n} killed`) : edit('solve.py', 'a', 'b')),
  ],
  [
    'the same cycle in commands that are written as text',
    12,
    (n) => (n % 2 ? fenced('./a.sh', `leaked ${noun(n)}`) : fenced('cat > a.sh <<EOF\n./leak\nEOF', 'ok')),
  ],
  [
    'ever new goodbyes',
    8,
    (n) => ({ says: `Goodbye, and good luck with the ${noun(n)}!`, user: 'Continue.' }),
  ],
  ['apologies to a harness', 8, (n) => ({ says: `I am sorry, I give up. ${prose(n, 6)}`, user: NUDGE })],
  ['long advice from an agent that has stopped using its tools', 9, essays(NUDGE)],
  ['long plans for an absent user', 9, essays('Nobody is available to answer. Keep working on your own.')],
  ...['edit 1:2\nleak()\nend_of_edit', 'str_replace_editor create a.py'].map(
    (command): (typeof REPEATING)[number] => [
      `the same ${command.split(' ')[0]} command and the same script`,
      12,
      (n) => (n % 2 ? fenced('python a.py', `leaked ${noun(n)}`) : fenced(command, 'ok')),
    ],
  ),
];

export const REPEATING_HEALTHY: Record<string, Pattern> = {
  'a poll whose percentage rises at every seventh check': (n) =>
    turn(call('get_export', { id: 7 }, { percent: Math.floor(n / 7) })),
  'a sleep before each poll': (n) => turn(n % 2 ? sh('wc -l out.csv', `${n}00 out.csv`) : sh('sleep 30', '')),
  'three jobs polled in turn, of which one advances': (n) =>
    turn(call('get_job', { id: n % 3 }, { rows: n % 3 === 0 ? n : 0 })),
  'two jobs polled in parallel': (n) =>
    turn(call('get_job', { id: 1 }, { rows: 0 }), call('get_job', { id: 2 }, { rows: n >> 2 })),
  'a poll that fails until the rollout is complete': (n) =>
    turn(sh('./ready.sh', `Exit code 1\n${n >> 1} of 40 replicas are ready`, true)),
  'a long query that is polled': (n) => turn(call('sql', { text: prose(1, 6) }, { count: n })),
  'a script that is written and run for each poll': (n) =>
    turn(sh('cat > p.sh <<EOF\nls out | wc -l\nEOF\nsh p.sh', `${n >> 1}`)),
  'an unchanged CI status between other work': (n) =>
    turn(n % 7 ? sh('gh run view 7', 'build: in_progress') : sh(`cat ${noun(n)}.md`, prose(n, 2))),
  'a silent process between other work': (n) =>
    turn(
      n % 7
        ? call('write_stdin', { session_id: 3, chars: '' }, 'Process running with session ID 3\nOutput:\n')
        : sh(`cat ${noun(n)}.md`, prose(n, 2)),
    ),
  'a sleep and an unchanged log between other work': (n) =>
    turn(n % 7 ? sh('sleep 60; tail -1 build.log', 'Linking') : sh(`cat ${noun(n)}.md`, prose(n, 2))),
  'one printer polled for each document': (n) =>
    turn(n % 7 ? sh('lpstat', n % 7 < 6 ? 'busy' : 'idle') : sh(`lp ${noun(n)}.pdf`, 'ok')),
  'a list of work that is consumed line by line': (n) =>
    turn(n % 2 ? sh('sed -i 1d todo.txt', '') : sh('./first.sh todo.txt', `built ${noun(n)}`)),
  'the same five clicks for each row of a form': (n) =>
    turn(n % 6 ? call('click', { button: noun(n % 6) }, 'ok') : call('type', { text: noun(n) }, 'ok')),
  'a person who continues a long text': (n) => ({ says: prose(n, 40), user: 'continue' }),
  'a person who continues paragraph by paragraph': (n) => ({ says: prose(n, 4), user: 'continue' }),
  'a person who pastes the same request for each chapter': (n) => ({
    says: prose(n, 20),
    user: 'Please continue the translation exactly where you left off.',
  }),
  'a chat without tools that continues a story': (n) => ({
    says: prose(n, 50),
    user: 'Please continue, and keep the same tone and the same characters.',
  }),
  'a person who continues the long text of an agent': essays('continue'),
  'a person who asks an agent for each chapter': essays(
    'Good. Please continue with the next chapter of the file.',
  ),
  'a harness that resumes a truncated response': essays(
    'Your response was cut off. Continue without repeating it.',
  ),
  'a harness that resumes a long report': essays('Please continue the report exactly where you left off.'),
  'a harness that confirms each written command alike': (n) =>
    fenced(`mkdir ${noun(n)}`, 'The command printed nothing. Please proceed with the task.'),
  'a person who continues a listing': (n) => fenced(`mkdir ${noun(n)}`, 'continue'),
  'a person who asks for the next flash card': (n) => ({ says: `Translate "${noun(n)}".`, user: 'next' }),
  'a person who varies the request': (n) => ({ says: prose(n, 1), user: pick(n, ['go on', 'continue']) }),
  'an agent that acts after each nudge': (n) =>
    n % 2 ? turn(sh(`make ${noun(n)}`, 'ok')) : { says: `Next is ${noun(n)}.`, user: NUDGE },
};
