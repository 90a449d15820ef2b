// Checks the text that end users may read.

import type { Rules } from './model.ts';
import { found, type Story, type Trip, type Violation } from './story.ts';

/** The sentences with which Flyball explains a denial by a policy. */
const OWN_WORDS =
  /was not executed|may have executed|[Ll]imit reached|Budget used up|approval request|owner of/;

/** The sentences with which Flyball explains a temporary fault of its own. */
const FAULT_WORDS = /is stopping|currently unavailable|not responding|cannot be saved/;

/** docs/reference/errors.md#your-own-message: a deferred call that is pending or was made is not called refused. */
const DEFERRED_WORDS: Readonly<Record<string, string>> = {
  'DEFERRED APPROVAL_PENDING': 'This is waiting for approval.',
  'FORBIDDEN APPROVAL_USED': 'This was already done earlier, so it is not repeated.',
};

function rulesDuring(story: Story, { at, ended }: Trip): Rules[] {
  return story.rules(at, ended?.at ?? at);
}

/** Whether the request ended with the message of a policy. */
export function hasOwnMessage(story: Story, trip: Trip): boolean {
  return rulesDuring(story, trip)
    .flatMap(({ policies }) => Object.values(policies))
    .some(({ denialMessage }) => denialMessage && trip.ended?.text?.includes(denialMessage));
}

/** The policies that had a message for as long as the request was open. */
function policiesWithMessage(story: Story, trip: Trip): string[] {
  const lists = rulesDuring(story, trip).map(({ policies }) =>
    Object.entries(policies).flatMap(([name, { denialMessage }]) => (denialMessage ? [name] : [])),
  );
  return (lists[0] ?? []).filter((name) => lists.every((names) => names.includes(name)));
}

function faultOf(story: Story, trip: Trip): string | false {
  const { denial, text = '' } = trip.ended ?? {};
  const names = policiesWithMessage(story, trip);
  if (denial === undefined && FAULT_WORDS.test(text)) return 'fault-becomes-text';
  if (denial === undefined)
    return (
      names.some((name) => new RegExp(`\\b${name}/|[Pp]olicy ${name}\\b`).test(text)) && 'notice-names-policy'
    );
  if (/^(UNAVAILABLE|UPSTREAM_FAILED)$/.test(denial.class))
    return hasOwnMessage(story, trip) && 'fault-has-policy-message';
  const plain = DEFERRED_WORDS[`${denial.class} ${denial.reason}`];
  const isOwn = (plain ? text.includes(plain) : hasOwnMessage(story, trip)) && !OWN_WORDS.test(text);
  return names.includes(denial.policy?.name ?? '') && !isOwn && 'denial-lacks-policy-message';
}

export function* wrongTexts(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const fault = faultOf(story, trip);
    if (fault) yield found(fault, trip, trip.ended?.text ?? '');
  }
}
