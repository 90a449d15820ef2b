// The numbers of the parts of a stream as its agent gets them: without gaps, over several answers.

export class PartNumbers {
  #first = 0;
  #next = 0;
  #leftOut: number[] = [];

  /** The agent's number of the part that the provider gave this one. */
  of(index: number): number {
    const number = this.#toNumber(index);
    this.#next = Math.max(this.#next, number + 1);
    return number;
  }

  /** The agent gets nothing for this part. */
  leaveOut(index: number): void {
    this.#next = Math.max(this.#next, this.#toNumber(index));
    this.#leftOut.push(index);
  }

  /** The provider counts from 0 again. */
  goOn(): void {
    this.#first = this.#next;
    this.#leftOut = [];
  }

  #toNumber(index: number): number {
    return this.#first + index - this.#leftOut.filter((each) => each < index).length;
  }
}
