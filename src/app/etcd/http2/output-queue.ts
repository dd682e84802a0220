/** The data of one stream that waits to be sent. Its memory shrinks as pieces leave, and it never copies them. */

/** The estimated memory of a piece, apart from its bytes. */
const PIECE_OVERHEAD_BYTES = 128;
const EMPTY = new Uint8Array(0);

export class OutputQueue {
  length = 0;
  /** The pieces that are sent next, last one first. */
  #front: Uint8Array[] = [];
  #back: Uint8Array[] = [];
  /** How much of the first piece has been taken. */
  #offset = 0;

  get allocatedBytes(): number {
    const count = this.#front.length + this.#back.length;
    return this.length + this.#offset + count * PIECE_OVERHEAD_BYTES;
  }

  /** `piece` must not change afterward. */
  push(piece: Uint8Array): void {
    this.#back.push(piece);
    this.length += piece.length;
  }

  /** Removes and returns up to `bytesMax` bytes of the first piece. */
  take(bytesMax: number): Uint8Array {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), this.#front];
    const piece = this.#front.at(-1) ?? EMPTY;
    const bytes = piece.subarray(this.#offset, this.#offset + bytesMax);
    this.length -= bytes.length;
    this.#offset += bytes.length;
    if (this.#offset === piece.length) {
      this.#front.pop();
      this.#offset = 0;
    }
    return bytes;
  }
}
