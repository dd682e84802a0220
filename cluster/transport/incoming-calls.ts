/** The calls that this node has received and not yet answered, by calling node and call id. */
import { Cancellation } from '../../base/cancellation.ts';
import { ChurnMap } from '../../base/collections/churn-map.ts';
import type { NodeId } from '../../base/ids.ts';

export class IncomingCall {
  readonly from: NodeId;
  #cancellation: Cancellation | undefined;

  constructor(from: NodeId, cancellation?: Cancellation) {
    this.from = from;
    this.#cancellation = cancellation;
  }

  cancellation(): Cancellation {
    return (this.#cancellation ??= new Cancellation());
  }

  cancel(): void {
    this.#cancellation?.cancel();
  }
}

/** A call whose handler returns without waiting is never entered here. */
export class IncomingCalls {
  readonly #byNode = new Map<NodeId, ChurnMap<number, IncomingCall>>();

  of(from: NodeId): ChurnMap<number, IncomingCall> {
    let calls = this.#byNode.get(from);
    if (calls === undefined) this.#byNode.set(from, (calls = new ChurnMap()));
    return calls;
  }
}
