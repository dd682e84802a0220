/**
 * Gives the tasks of simulated machines a time that follows from what they count. Results then depend neither on the
 * real machine nor on its load. The prices are round estimates for short statements: scans and joins are free.
 */
import { must } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { TaskTimer } from '../../src/app/sim/cpu.ts';
import type { Machines } from './machines.ts';

const TASK_MS = 0.005;
const PEER_MESSAGE_MS = 0.008;
const CLIENT_MESSAGE_MS = 0.015;
const LOCAL_REQUEST_MS = 0.01;
const ENTRY_MS = 0.03;

/** Only one task runs at a time, so one timer serves all machines. */
export class CostModel implements TaskTimer {
  readonly #counters: readonly Counters[];
  #startMs = 0;

  constructor({ simulated }: Machines) {
    this.#counters = simulated.cluster.machines.map(({ node }) => must(node).env.counters);
  }

  start(): void {
    this.#startMs = this.#workMs();
  }

  elapsed(): number {
    return this.#workMs() - this.#startMs;
  }

  stop(): number {
    return TASK_MS + this.elapsed();
  }

  #workMs(): number {
    let ms = 0;
    for (const c of this.#counters) {
      const requests =
        c.rangeReadsLocal + c.rangeLocksLocal + c.rangePreparesLocal + c.rangeOthersLocal;
      ms += PEER_MESSAGE_MS * (c.netMessagesSent + c.netMessagesReceived);
      ms += CLIENT_MESSAGE_MS * c.sqlMessages + LOCAL_REQUEST_MS * requests;
      ms += ENTRY_MS * c.raftProposed;
    }
    return ms;
  }
}
