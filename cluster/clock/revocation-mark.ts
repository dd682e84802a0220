/**
 * This node's revocation mark (ACCESS-1). Every frame carries its sender's mark, so the mark spreads along with the
 * HLC: a clock round publishes and gathers both.
 *
 * The mark is not stored. An acceptor's durable clock ceiling covers every mark that it has acknowledged (CLOCK-1), so a
 * node starts with that ceiling as its mark. A mark that is too high only makes the nodes read the roles once more.
 */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import type { Hlc } from './hlc.ts';

export class RevocationMark {
  readonly #hlc: Hlc;
  #ts: Timestamp;

  /** `hlc` must have started from the durable clock ceiling. */
  constructor(hlc: Hlc) {
    this.#hlc = hlc;
    this.#ts = isBroken('ACCESS-1 restart') ? TS_ZERO : hlc.highestSeen;
  }

  get ts(): Timestamp {
    return this.#ts;
  }

  raise(ts: Timestamp): void {
    if (ts <= this.#ts || isBroken('ACCESS-1')) return;
    this.#hlc.forward(ts);
    this.#ts = ts;
  }
}
