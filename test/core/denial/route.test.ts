import { expect, it } from 'vitest';
import { deniedRouteOf } from '../../../core/denial/route.ts';

it.each([
  ['/v1/datalake/events', '/v1/datalake/events'],
  ['/v1beta/models/gemini-pro:batchGenerateContent', '/v1beta/models/gemini-pro:batchGenerateContent'],
  ['/v1/fine_tuning/jobs/ftjob-AF1WoRqd3aJAHsqc9NY7iL8F/resume', '/v1/fine_tuning/jobs/*/resume'],
  ['/bot123456:ABC-DEF/sendMessage', '/*/sendMessage'],
  ['/hooks/kqzmwxrtplvnbhgdfsjc/ann@example.com/%1b[2J', '/hooks/*/*/*'],
  ['/events?key=secret', '/*'],
  ['/a/b/c/d/e/f/g/h/i/j', '/a/b/c/d/e/f/g/h/...'],
])('the denied route %s is named with its plain words only', (path, shown) => {
  expect(deniedRouteOf({ method: 'POST', path }, 'ROUTE_NOT_METERED')).toBe(`POST ${shown}`);
});

it('a route is named only if it is the cause, and if it is a path', () => {
  expect(deniedRouteOf({ method: 'POST', path: '/v1/messages' }, 'BUDGET_EXHAUSTED')).toBeUndefined();
  expect(deniedRouteOf({ method: 'GET', path: 'http://ann:pass@host/' }, 'UNKNOWN_ROUTE')).toBeUndefined();
});
