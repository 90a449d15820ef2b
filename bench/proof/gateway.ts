// What the proof needs to know of a gateway: which programs to start, and where agents call.

import type { Command } from './program.ts';

/** What a gateway is set up with. */
export type Site = {
  /** An empty folder of its own. */
  readonly folder: string;
  /** `http://HOST:PORT` of the mock provider. */
  readonly providerUrl: string;
  /** Input and output together, for each budget, over both instances. */
  readonly budgetTokens: number;
};

export type Instance = Command & {
  /** What OPENAI_BASE_URL takes for the calls of this budget. They also carry the API key `sk-BUDGET`. */
  baseUrl(budget: string): string;
};

export type Deployment = {
  /** All that the instances share, in the order in which it starts. */
  readonly shared: readonly Command[];
  readonly instances: readonly Instance[];
};

export type Gateway = {
  /** What ONLY takes. */
  readonly id: string;
  /** What the table says. */
  readonly name: string;
  /** Flyball alone: by how many mean calls its docs say that a budget may be exceeded. */
  readonly promisedCalls?: number;
  /** Of its programs. Throws, with the reason and the remedy, where one is missing. */
  versions(): string;
  deploy(site: Site): Promise<Deployment>;
};

/** The instances of each gateway, by name. */
export const INSTANCES = ['a', 'b'] as const;
