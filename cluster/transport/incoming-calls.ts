/** The calls that this node has received and not yet answered, by calling node and call id. */
import { Cancellation } from '../../base/cancellation.ts';
import { ChurnMap } from '../../base/collections/churn-map.ts';
import type { NodeId } from '../../base/ids.ts';

export class IncomingCalls {
  /** A call has a cancellation only if its handler has asked for one. */
  readonly #byNode = new Map<NodeId, ChurnMap<number, Cancellation | undefined>>();

  add(from: NodeId, id: number): void {
    const calls = this.#callsOf(from);
    if (!calls.has(id)) calls.set(id, undefined);
  }

  has(from: NodeId, id: number): boolean {
    return this.#callsOf(from).has(id);
  }

  delete(from: NodeId, id: number): void {
    this.#byNode.get(from)?.delete(id);
  }

  cancellationOf(from: NodeId, id: number): Cancellation {
    const calls = this.#callsOf(from);
    let cancellation = calls.get(id);
    if (cancellation === undefined) calls.set(id, (cancellation = new Cancellation()));
    return cancellation;
  }

  cancel(from: NodeId, id: number): void {
    this.#callsOf(from).get(id)?.cancel();
  }

  cancelAll(from: NodeId): void {
    for (const cancellation of [...this.#callsOf(from).values()]) cancellation?.cancel();
  }

  #callsOf(from: NodeId): ChurnMap<number, Cancellation | undefined> {
    let calls = this.#byNode.get(from);
    if (calls === undefined) this.#byNode.set(from, (calls = new ChurnMap()));
    return calls;
  }
}
