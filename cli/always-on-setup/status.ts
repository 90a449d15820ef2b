// Describes whether always-on is on, what it enforces, and where.

import { limitName } from '../../core/denial/violation.ts';
import { describeAmount } from '../../core/page/amount-words.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { findAlwaysOnPolicies, hasWrappers, isInAlwaysOnRun } from '../always-on/config.ts';
import { findLoginShell, toSourceCommand } from '../always-on/shell-scripts.ts';
import { findTypedAgents } from '../doctor/laptop/typed-agents.ts';
import { ASK, isRiskyTools } from '../init/risky-tools.ts';
import { describeProblems } from '../policy/load-words.ts';
import { readPolicyFiles } from '../policy/policy-directory.ts';
import { describeRate, refillingRates } from '../policy/rate-words.ts';
import { findParentShell, isShellSetUp, type User } from './startup-files.ts';

const TURN_ON = 'flyball always-on on';

/** Returns the lines to print. `isValid` is false if the policies keep agents from starting. */
export async function describeStatus(
  user: User,
  hasServiceUrls: boolean,
): Promise<{ readonly text: string; readonly isValid: boolean }> {
  const folder = findAlwaysOnPolicies(user.env);
  if (folder === undefined) return { text: `Always-on is off. To turn it on: ${TURN_ON}\n`, isValid: true };
  const load = await readPolicyFiles(folder);
  if (load.kind === 'broken')
    return {
      text: `Always-on is on, but no agent starts until you fix its policies:\n${describeProblems(load)}`,
      isValid: false,
    };
  const offer = load.policies.some(isRiskyTools)
    ? []
    : [`To be asked before risky actions: ${TURN_ON} ${ASK.flag}`];
  const lines = [
    `Always-on is on, with the policies in ${folder}:`,
    ...load.policies.flatMap(describePolicy).map((line) => `  ${line}`),
    ...offer,
    ...describeShell(user, hasServiceUrls),
  ];
  return { text: `${lines.join('\n')}\n`, isValid: true };
}

function describePolicy(policy: Policy): string[] {
  const { name, mode, limits } = policy;
  if (mode === 'Shadow') return [`${name} is in Shadow mode, and enforces nothing`];
  const lines = limits
    .filter((limit) => limit.mode === 'Enforce')
    .flatMap((limit) => {
      const { bound, unit, per } = limit;
      const budget =
        bound.kind === 'budget' &&
        `allows ${describeAmount(unit, bound.limit)} ${bound.calendar.period === 'Total' ? 'in total' : `per ${bound.calendar.period.toLowerCase()}`}`;
      const texts = budget ? [budget] : refillingRates(limit).map((rate) => describeRate(unit, rate));
      return texts.map(
        (text) =>
          `${limitName(name, limit.name)} ${text}${per.length === 0 ? '' : `, for each ${per.join(' and ')}`}`,
      );
    });
  if (isRiskyTools(policy)) lines.push(`${name} asks you before risky actions`);
  return lines.length === 0 ? [name] : lines;
}

function describeShell(user: User, hasServiceUrls: boolean): string[] {
  const { env } = user;
  const shell = findParentShell() ?? findLoginShell(env) ?? 'bash';
  const isSetUp = hasWrappers(env) || isInAlwaysOnRun(env);
  if (!isSetUp && !isShellSetUp(shell, user))
    return [
      `In ${shell}, they apply only to flyball run. To apply them when you type an agent's name: ${TURN_ON}`,
    ];
  const agents = findTypedAgents(env)
    .filter(({ lacksWrapper }) => isSetUp || !lacksWrapper)
    .map(
      ({ name, cause, fix }) =>
        `Typing ${name} is ${cause ? `not governed, because ${cause}` : 'governed'}${fix ? `: ${fix}` : ''}`,
    );
  if (isSetUp && !hasServiceUrls) return agents;
  const source = toSourceCommand(shell, hasServiceUrls);
  return [...agents, 'This terminal is not set up yet. Open a new one, or run:', `  ${source}`];
}
