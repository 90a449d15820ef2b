// Describes a gateway under test: which programs to start, and where agents call.

import type { Command } from './program.ts';

/** The parameters for setting up a gateway. */
export type Site = {
  /** An empty folder for the gateway's files. */
  readonly folder: string;
  /** `http://HOST:PORT` of the mock provider. */
  readonly providerUrl: string;
  /** The size of each budget in input plus output tokens, shared by both instances. */
  readonly budgetTokens: number;
};

export type Instance = Command & {
  /** The OPENAI_BASE_URL for the calls of this budget. The calls also carry the API key `sk-BUDGET`. */
  baseUrl(budget: string): string;
};

export type Deployment = {
  /** The programs that the instances share, in start order. */
  readonly shared: readonly Command[];
  readonly instances: readonly Instance[];
};

export type Gateway = {
  /** The name that selects the gateway in the ONLY variable. */
  readonly id: string;
  /** The gateway's name in the results table. */
  readonly name: string;
  /** Only for Flyball: the documented maximum by which a budget is exceeded, in average calls. */
  readonly promisedCalls?: number;
  /**
   * Returns the versions of the gateway's programs.
   *
   * @throws If a program is missing. The message includes the reason and the fix.
   */
  versions(): string;
  deploy(site: Site): Promise<Deployment>;
};

/** The instances of each gateway, by name. */
export const INSTANCES = ['a', 'b'] as const;
