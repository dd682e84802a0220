/** Charges the events that a feed or a cursor holds to the node. They outlive statements, like a session's memory. */
import { nodeIsFull, type NodeMemory } from '../../exec/node-memory.ts';

export class WatchMemory {
  readonly #node: NodeMemory;
  #bytes = 0;

  constructor(node: NodeMemory) {
    this.#node = node;
  }

  /** Throws 53200, and keeps the old size, if the new size does not fit. */
  resize(bytes: number): void {
    if (bytes <= this.#bytes) this.#node.giveBackFromSession(this.#bytes - bytes);
    else if (!this.#node.takeForSession(bytes - this.#bytes)) throw nodeIsFull(this.#node, 'watch');
    this.#bytes = bytes;
  }
}
