// Describes a gateway under test: which programs to start, and where agents call.

import type { Command } from './program.ts';

/** The parameters for setting up a gateway. */
export type Site = {
  /** An empty folder of its own. */
  readonly folder: string;
  /** `http://HOST:PORT` of the mock provider. */
  readonly providerUrl: string;
  /** Input and output together, for each budget, over both instances. */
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
  /** The name that selects it in ONLY. */
  readonly id: string;
  /** Its name in the table. */
  readonly name: string;
  /** Only for Flyball: the documented maximum by which a budget is exceeded, in average calls. */
  readonly promisedCalls?: number;
  /** The versions of its programs. Throws, with the reason and the fix, if one is missing. */
  versions(): string;
  deploy(site: Site): Promise<Deployment>;
};

/** The instances of each gateway, by name. */
export const INSTANCES = ['a', 'b'] as const;
