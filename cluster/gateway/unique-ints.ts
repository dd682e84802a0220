/** Generates positive, increasing 63-bit ids from 41 bits of milliseconds, a 10-bit counter and a 12-bit node id. */
import type { Scheduler } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { TICKS_PER_MS } from '../../base/timestamp.ts';
import type { Hlc } from '../clock/hlc.ts';
import { threshold } from '../../base/thresholds.ts';

const IDS_PER_MS = 1024;
/** Reading the clock costs more than the rest. After this many ids, it is not read again in that event-loop iteration. */
const BURST_IDS = threshold('unique-ints.BURST_IDS', 32, 1);

export class UniqueInts {
  readonly #nodeId: NodeId;
  readonly #hlc: Pick<Hlc, 'read'>;
  readonly #scheduler: Pick<Scheduler, 'defer'>;
  #ms = 0;
  #counter = 0;
  #isInBurst = false;

  constructor(nodeId: NodeId, hlc: Pick<Hlc, 'read'>, scheduler: Pick<Scheduler, 'defer'>) {
    this.#nodeId = nodeId;
    this.#hlc = hlc;
    this.#scheduler = scheduler;
  }

  next(): bigint {
    const ms = this.#isInBurst ? 0 : Math.floor(this.#hlc.read() / TICKS_PER_MS);
    if (ms > this.#ms || ++this.#counter === IDS_PER_MS) {
      this.#ms = Math.max(ms, this.#ms + 1);
      this.#counter = 0;
    } else if (this.#counter >= BURST_IDS.value && !this.#isInBurst) {
      this.#isInBurst = true;
      this.#scheduler.defer(() => (this.#isInBurst = false));
    }
    const low = (this.#counter << 12) | (this.#nodeId & 0xfff);
    // `asUintN(64, ...)` lets V8 use machine integers here and allocate only the resulting BigInt.
    return BigInt.asUintN(64, BigInt(this.#ms) * 0x400000n + BigInt(low));
  }
}
