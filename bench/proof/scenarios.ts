// The agent workloads and injected faults. Each scenario has its own budget.

export type Scenario = {
  /** The name of the scenario, and of its budget. */
  readonly name: string;
  /** The number of agents, split evenly between the two instances. */
  readonly agents: number;
  /** The delay between response tokens. */
  readonly tokenMs: number;
  /** The fraction of streams that the agent aborts early. */
  readonly abortShare: number;
  /** `freeze`: the shared programs are suspended for FROZEN_MS. `kill`: one instance is killed and restarted. */
  readonly fault?: 'freeze' | 'kill';
};

export const BUDGET_TOKENS = 20_000;
/** The fault is injected when the provider has billed this fraction of the budget. */
export const FAULT_AT_SHARE = 0.4;
export const FROZEN_MS = 4_000;
/** The scenario ends when a gateway has allowed this multiple of the budget. */
export const MOST_BUDGETS = 3;

const CROWD = { agents: 32, tokenMs: 20, abortShare: 0 };

/** The scenarios, which bench/README.md describes. */
export const SCENARIOS: readonly Scenario[] = [
  { name: 'calm', agents: 2, tokenMs: 1, abortShare: 0 },
  { name: 'crowd', ...CROWD },
  { name: 'aborts', ...CROWD, abortShare: 0.25 },
  { name: 'frozen', ...CROWD, fault: 'freeze' },
  { name: 'killed', ...CROWD, fault: 'kill' },
];
