// Saves the learned response lengths for each agent and model to a file in the state folder. The file is optional.
// Without it, the first calls merely reserve too much or too little.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { LearnedResponses } from '../../../core/estimate/estimator.ts';
import { replaceFileSync } from '../../../lib/state-file/replace-file.ts';

const FILE = 'learned.json';
const FORMAT = 1;

/** Maximum number of agent and model pairs kept, at about 500 bytes each. */
const MAX_PAIRS = 256;

/**
 * Reads the lengths learned by earlier processes, newest first. Returns an empty list if the file is missing, corrupt
 * or in another format.
 */
export function readLearned(directory: string): LearnedResponses[] {
  const file: unknown = attempt(() => JSON.parse(readFileSync(join(directory, FILE), 'utf8')));
  if (!isMap(file) || file.format !== FORMAT || !Array.isArray(file.answers)) return [];
  return file.answers.slice(0, MAX_PAIRS).filter(isLearned);
}

/**
 * Merges `learned` into the file, replacing entries for the same agent and model. A write error leaves the file
 * unchanged.
 */
export function writeLearned(directory: string, learned: readonly LearnedResponses[]): void {
  if (learned.length === 0) return;
  const pairOf = ({ agent, model }: LearnedResponses): string => JSON.stringify([agent, model]);
  const own = new Set(learned.map(pairOf));
  const others = readLearned(directory).filter((each) => !own.has(pairOf(each)));
  const round = (numbers: readonly number[]): number[] =>
    numbers.map((number) => Number(number.toPrecision(4)));
  const kept = [...learned, ...others].slice(0, MAX_PAIRS).map(({ agent, model, reached, ended }) => ({
    agent,
    model,
    reached: round(reached),
    ended: round(ended),
  }));
  try {
    replaceFileSync(join(directory, FILE), JSON.stringify({ format: FORMAT, answers: kept }));
  } catch {
    // Ignore the error, because the next process can learn the lengths again.
  }
}

function isLearned(value: unknown): value is LearnedResponses {
  const isNumbers = (list: unknown): boolean =>
    Array.isArray(list) && list.every((each) => typeof each === 'number');
  return (
    isMap(value) &&
    typeof value.agent === 'string' &&
    typeof value.model === 'string' &&
    isNumbers(value.reached) &&
    isNumbers(value.ended)
  );
}
