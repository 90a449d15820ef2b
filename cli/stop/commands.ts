// `flyball stop`, `resume` and `stops`.

import { Problem } from '../../runtime/problem.ts';
import { url } from '../../runtime/setting-parsers.ts';
import type { Invocation } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { systemUser } from '../command/system-user.ts';
import { controlStops, machineStops } from './machine-stops.ts';
import { LIST_FLAGS, liftStop, listStops, makeStop, type StopActor } from './stop-actions.ts';
import { checkTyping, END_FLAGS, readEnd, readTarget, TARGET_FLAGS } from './stop-flags.ts';
import { toTargetFlags } from './stop-words.ts';

const PLACE = {
  control: {
    flag: '--control',
    parser: url('http://127.0.0.1:15592'),
    doc: 'The health address of any control replica: for all of its sidecars, instead of this machine.',
  },
} as const;

function actorOf({
  settings: { control },
  terminal,
}: Pick<Invocation<typeof PLACE>, 'settings' | 'terminal'>): StopActor {
  const place = control === undefined ? '' : ` --control ${control.origin}`;
  return {
    by: systemUser(),
    store: control === undefined ? machineStops(terminal) : controlStops(control, terminal),
    terminal,
    toResume: (target) => `flyball resume ${toTargetFlags(target)}${place}`,
  };
}

export const stop = reportingProblems('flyball', {
  name: 'stop',
  summary: 'stop an agent, user, session, tool or namespace now',
  group: 'intervene',
  usage: ['stop TARGET [--for DURATION | --until TIME] [--reason TEXT] [--control URL]'],
  description:
    'Within a second open responses end, and held and new calls are denied with the reason. The stop persists across restarts until\n' +
    'its end, or until flyball resume. TARGET is --everything, or one or more of --agent, --user, --session, --tool and --namespace,\n' +
    'which must all match. Without --control it holds for every flyball run, serve and mcp of this user on this machine.\n' +
    'More: docs/stops.md.',
  examples: [
    ['flyball stop --agent claude --reason "it loops"', 'until it is resumed'],
    ['flyball stop --tool send_email --for 30m', 'agents go on without this tool'],
    ['flyball stop --everything --control http://127.0.0.1:15592', 'at every sidecar of a control plane'],
  ],
  table: { ...TARGET_FLAGS, ...END_FLAGS, ...PLACE },
  run: async (invocation) => {
    const { settings, words, rest } = invocation;
    checkTyping(settings);
    const wanted = { target: readTarget(settings, [...words, ...rest]), ...readEnd(settings, Date.now()) };
    return makeStop(actorOf(invocation), wanted);
  },
});

export const resume = reportingProblems('flyball', {
  name: 'resume',
  summary: 'lift a stop',
  group: 'intervene',
  exitCodes: { 1: 'there is no such stop' },
  usage: ['resume TARGET [--control URL]'],
  description:
    'Lifts the stop that was made with the same TARGET, and no other: after resume --everything an agent that was stopped by its\n' +
    'name stays stopped. The exit code is 1 if there is no such stop. A stop in a policy is lifted by editing the policy.\n' +
    'A flyball run or serve that has the stop needs the code that its terminal showed at its start. It is read from standard input.',
  examples: [['flyball resume --agent claude', 'its next call passes']],
  table: { ...TARGET_FLAGS, ...PLACE },
  run: async (invocation) => {
    const target = readTarget(invocation.settings, [...invocation.words, ...invocation.rest]);
    return liftStop(actorOf(invocation), target);
  },
});

export const stops = reportingProblems('flyball', {
  name: 'stops',
  summary: 'what is stopped, and who stopped or resumed what',
  group: 'intervene',
  usage: ['stops [--history] [--json] [--control URL]'],
  description: 'Lists the stops that flyball stop has made. Stops of a policy are in its field `stops`.',
  examples: [['flyball stops --history', 'every stop and resume, newest last']],
  table: { ...LIST_FLAGS, ...PLACE },
  run: async (invocation) => {
    const { settings, words, terminal } = invocation;
    if (words.length > 0)
      throw new Problem('INVALID', `unexpected argument "${words[0]}". To stop an agent: flyball stop`);
    return listStops(actorOf(invocation).store, settings, terminal);
  },
});
