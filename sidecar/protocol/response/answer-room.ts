// How a response that buffers an answer takes part in the memory for bodies.

/** A body that is read or edited counts this many times: as it came, as parsed values, as edited parts, and as sent. */
export const COPIES = 4;

export interface AnswerRoom {
  /** The answer takes this much memory now. Its peak counts until it is small again, or the client has all of it. */
  keepAnswer(bytes: number): void;
  /** Whether more of the answer may be read. If not, `resume` is called when it is time to ask again. */
  mayGrow(resume: () => void): boolean;
}
