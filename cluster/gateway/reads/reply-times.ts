/**
 * Tracks how fast the peers answer opening rounds. A round relies on acceptors that have answered in time, so a slow
 * node delays only the rounds in which it is found to be slow.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Acceptors } from '../../clock/acceptors.ts';
import { allAcceptors } from '../../clock/acceptors.ts';

/** A reply is late if it takes this much longer than twice the last gather. */
const MARGIN_MS = 20;

export class ReplyTimes {
  #gatherMs = 0;
  /** The duration of each peer's last reply, or Infinity if it was late. */
  readonly #lastMs = new Map<NodeId, number>();

  get limitMs(): number {
    return 2 * this.#gatherMs + MARGIN_MS;
  }

  noteGather(tookMs: number): void {
    this.#gatherMs = tookMs;
  }

  noteReply(node: NodeId, tookMs: number): void {
    this.#lastMs.set(node, tookMs > this.limitMs ? Infinity : tookMs);
  }

  noteLate(node: NodeId): void {
    this.#lastMs.set(node, Infinity);
  }

  isLate(node: NodeId): boolean {
    return this.#lastMs.get(node) === Infinity;
  }

  /** An acceptor that has never been asked comes first, so that its time gets measured. */
  fastestFirst(acceptors: Acceptors): readonly NodeId[] {
    const msOf = (node: NodeId): number => Math.min(this.#lastMs.get(node) ?? 0, Number.MAX_VALUE);
    return allAcceptors(acceptors).toSorted((a, b) => msOf(a) - msOf(b));
  }
}
