// Collects the usage of an answer with several choices. Most servers report it for all choices together, once or
// cumulatively. llama-server reports each choice by itself in a stream, and only the first one in a plain answer. Like
// its own metrics, it counts the prompt for each choice. Its `timings` tell it apart, whatever the upstream is named.

import type { Usage } from '../../../../core/call/usage.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { laterUsage, type ReportPart, type UsageCollector } from '../../usage-collector.ts';
import { readTokenUsage } from '../token-usage.ts';

export class ChoiceUsage implements UsageCollector {
  readonly #choices: number;
  #last: Usage | undefined = undefined;
  readonly #sum = { inputTokens: 0, cacheReadTokens: 0, outputTokens: 0 };
  #reports = 0;
  #hasTimings = false;

  /** `choices` is how many the request asked for, over all its prompts. */
  constructor(choices: number) {
    this.#choices = choices;
  }

  /** A choice without a report is taken to have the average input of the others. */
  get usage(): Usage | undefined {
    // More reports than choices can only be cumulative.
    if (this.#last === undefined || !this.#hasTimings || this.#reports > this.#choices) return this.#last;
    const scale = this.#choices / this.#reports;
    return {
      inputTokens: Math.ceil(this.#sum.inputTokens * scale),
      cacheReadTokens: Math.ceil(this.#sum.cacheReadTokens * scale),
      cacheWriteTokens: 0,
      outputTokens: this.#sum.outputTokens,
      summedChoices: this.#reports === this.#choices ? 'all' : 'some',
    };
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    if (part === 'timings') {
      scan.skip();
      return () => {
        this.#hasTimings = true;
      };
    }
    const usage = readTokenUsage(scan);
    return usage && (() => this.#add(usage));
  }

  #add(usage: Usage): void {
    this.#last = laterUsage(this.#last, usage);
    this.#reports += 1;
    this.#sum.inputTokens += usage.inputTokens;
    this.#sum.cacheReadTokens += usage.cacheReadTokens;
    this.#sum.outputTokens += usage.outputTokens;
  }
}
