// Renumbers the parts of a stream for the agent, so that there are no gaps, across several answers.

export class PartNumbers {
  #first = 0;
  #next = 0;
  #leftOut: number[] = [];

  /** The agent's index for the part with this provider index. */
  of(index: number): number {
    const number = this.#toNumber(index);
    this.#next = Math.max(this.#next, number + 1);
    return number;
  }

  /** Records that the agent does not get this part. */
  leaveOut(index: number): void {
    this.#next = Math.max(this.#next, this.#toNumber(index));
    this.#leftOut.push(index);
  }

  /** Starts the next answer, in which the provider counts from 0 again. */
  next(): void {
    this.#first = this.#next;
    this.#leftOut = [];
  }

  #toNumber(index: number): number {
    return this.#first + index - this.#leftOut.filter((each) => each < index).length;
  }
}
