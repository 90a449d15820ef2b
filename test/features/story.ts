// The timeline of a run, arranged for the judge.

import { type Call, isModelCall, type Rules, type Run, type Seen, startsJob, type ToolUse } from './model.ts';

export type Violation = { kind: string; detail: string };

/** A fact with its position in the timeline. */
export type Moment = Seen & { at: number };
export type Of<Is extends Seen['is']> = Moment & { is: Is };

/** One request and the events recorded for it. */
export type Trip = Of<'sent'> & { facts: Moment[]; left: Moment | undefined; ended: Of<'ended'> | undefined };

/** A call that reached the upstream, or a tool call in a response that reached the agent. */
export type Pass = { trip: Trip; moment: Moment; use: ToolUse | undefined; isInAnswer: boolean };

export class Story {
  readonly run: Run;
  readonly moments: Moment[];
  readonly trips: Trip[];
  readonly passes: Pass[];
  readonly jobs: Trip[];

  constructor(run: Run) {
    this.run = run;
    this.moments = run.timeline.map((seen, at) => ({ ...seen, at }));
    this.trips = this.all('sent').map((sent) => {
      const facts = this.moments.filter((moment) => 'id' in moment && moment.id === sent.id);
      const ended = facts.find((fact) => fact.is === 'ended');
      return { ...sent, facts, left: facts.find(({ is }) => is === 'left'), ended };
    });
    this.passes = this.trips.flatMap(passesOf).sort((a, b) => a.moment.at - b.moment.at);
    this.jobs = this.trips.filter(isJob);
  }

  all<Is extends Seen['is']>(...kinds: Is[]): Of<Is>[] {
    return this.moments.filter((moment): moment is Of<Is> => kinds.some((is) => is === moment.is));
  }

  /** Every rule set that may have been active between two timeline positions. */
  rules(from: number, to = from): Rules[] {
    const active = this.all('active').findLast(({ at }) => at <= from)?.at ?? 0;
    const changes = this.all('change').filter(({ at }) => at <= to);
    return changes.slice(changes.findLastIndex(({ at }) => at <= active)).map(({ rules }) => rules);
  }

  /** Whether any of these events occurred between two timeline positions. */
  has(kinds: Seen['is'][], from: number, to: number): boolean {
    return this.all(...kinds).some(({ at }) => at >= from && at <= to);
  }
}

/** Whether the request has started a job, and the provider has returned its id. */
export const isJob = ({ call, facts }: Trip): boolean =>
  startsJob(call) && facts.some(({ is }) => is === 'done');

function passesOf(trip: Trip): Pass[] {
  return trip.facts.flatMap((moment): Pass[] => {
    if (moment.is === 'tool') return [{ trip, moment, use: moment.use, isInAnswer: true }];
    return moment.is === 'left'
      ? membersOf(trip.call).map((use) => ({ trip, moment, use, isInAnswer: false }))
      : [];
  });
}

/** The calls in a request. A model call and a poll have no tool. */
export const membersOf = (call: Call): (ToolUse | undefined)[] =>
  isModelCall(call) || call.job !== undefined ? [undefined] : call.uses;

export const found = (kind: string, trip: Trip | undefined, detail: string): Violation => ({
  kind,
  detail: trip ? `request ${trip.id}: ${detail}` : detail,
});

export const nounOf = (call: Call): string => (membersOf(call).length > 1 ? 'batch' : 'call');
