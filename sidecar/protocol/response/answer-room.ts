// The interface through which a buffered response is charged to the body memory budget.

/**
 * A body that is read or edited counts this many times: as received, as parsed values, as edited parts, and as sent.
 */
export const COPIES = 4;

export interface AnswerRoom {
  /** Reports the response's current memory usage. Its peak is counted until it is small again or fully delivered. */
  keepAnswer(bytes: number): void;
  /** Whether more of the response may be read. If not, `resume` is called when it is time to check again. */
  mayGrow(resume: () => void): boolean;
}
