// The interface through which a buffered response is charged to the body memory budget.

/**
 * The memory multiplier for a body that is parsed or edited. Four copies exist: the received bytes, the parsed values,
 * the edited parts and the sent bytes.
 */
export const COPIES = 4;

export interface ResponseMemory {
  /**
   * Reports the response's current memory usage. Its peak size stays counted until the response shrinks again or is
   * fully delivered.
   */
  setResponseBytes(bytes: number): void;
  /** Whether more of the response may be read. If not, `resume` is called when it is time to check again. */
  mayGrow(resume: () => void): boolean;
}
