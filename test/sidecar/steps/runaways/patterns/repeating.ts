// Loops in which some results are new, and the healthy work that resembles them most.

import { call, edit, noun, type PatternTurn, pick, prose, sh, turn } from './pattern.ts';

type Pattern = (n: number) => PatternTurn;

const NUDGE = 'Please proceed with the task. If you believe that it is complete, call the submit tool.';
const fenced = (command: string, user: string): PatternTurn => ({
  says: `\`\`\`sh\n${command}\n\`\`\``,
  user,
});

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
  'the same five clicks for each row of a form': (n) =>
    turn(n % 6 ? call('click', { button: noun(n % 6) }, 'ok') : call('type', { text: noun(n) }, 'ok')),
  'a person who continues a long text': (n) => ({ says: prose(n, 40), user: 'continue' }),
  'a person who continues paragraph by paragraph': (n) => ({ says: prose(n, 4), user: 'continue' }),
  'a person who pastes the same request for each chapter': (n) => ({
    says: prose(n, 20),
    user: 'Please continue the translation exactly where you left off.',
  }),
  'a person who continues a listing': (n) => fenced(`mkdir ${noun(n)}`, 'continue'),
  'a person who asks for the next flash card': (n) => ({ says: `Translate "${noun(n)}".`, user: 'next' }),
  'a person who varies the request': (n) => ({ says: prose(n, 1), user: pick(n, ['go on', 'continue']) }),
  'an agent that acts after each nudge': (n) =>
    n % 2 ? turn(sh(`make ${noun(n)}`, 'ok')) : { says: `Next is ${noun(n)}.`, user: NUDGE },
};
