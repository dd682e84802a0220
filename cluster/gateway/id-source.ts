/** Generates ids for transactions and commit attempts from the current HLC value, the node id and a counter. */
import type { AttemptId, NodeId } from '../../base/ids.ts';
import { attemptTime, makeAttemptId } from '../../base/ids.ts';
import { addMs } from '../../base/timestamp.ts';
import type { Hlc } from '../clock/hlc.ts';

export class IdSource {
  readonly #self: NodeId;
  readonly #hlc: Hlc;
  #counter = 0;

  constructor(self: NodeId, hlc: Hlc) {
    this.#self = self;
    this.#hlc = hlc;
  }

  /**
   * Returns a new id. `aheadMs` dates it in the future, so that the outcome horizon does not pass an attempt that needs
   * that long to stage its writes (TXN-12). The id's time is above the stamps of all frames sent so far (TXN-5).
   */
  next(aheadMs = 0): AttemptId {
    this.#counter = (this.#counter + 1) % 0x100000000;
    return makeAttemptId(addMs(this.#hlc.next(), aheadMs), this.#self, this.#counter);
  }

  /** Returns a new id with the time of `earlier`, so that a repeated attempt keeps its priority (TXN-14). */
  sameAgeAs(earlier: AttemptId): AttemptId {
    this.#counter = (this.#counter + 1) % 0x100000000;
    return makeAttemptId(attemptTime(earlier), this.#self, this.#counter);
  }
}
