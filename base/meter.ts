/**
 * Measures one statement's cluster requests and scratch file use, for `EXPLAIN ANALYZE`. A traced transaction has
 * a meter too. The meter is attached to the statement's `Cancellation`, which all its calls already carry.
 */
import type { Trace } from './trace.ts';

/** Resources used by an operator and its children. Bytes read from ranges count both keys and values. */
export class Usage {
  readonly ranges = new Set<number>();
  requests = 0;
  /** The subset of `requests` that went to another node. */
  remoteRequests = 0;
  /** Table rows and index entries received. A plan fragment at a leader adds none. */
  readRows = 0;
  readBytes = 0;
  /** The subset of `readBytes` that came from another node. */
  movedBytes = 0;
  scratchFiles = 0;
  scratchReadBytes = 0;
  scratchWrittenBytes = 0;
}

export class Meter {
  /** Usage counters of the operators that are currently running. Each request is charged to all of them. */
  charged: readonly Usage[] = [];
  /** All range requests of the statement, including its restarts and its commit. */
  readonly total = new Usage();
  /** Number of sequential round trips to other nodes. */
  rounds = 0;
  /** Number of Raft log entries that a quorum had to sync to disk. */
  syncs = 0;
  lockWaits = 0;
  lockWaitMs = 0;
  retries = 0;
  trace: Trace | undefined;

  /** Counts a round trip. Concurrent round trips count as one. */
  async roundTrip<T>(answer: Promise<T>): Promise<T> {
    const round = this.rounds + 1;
    const value = await answer;
    this.rounds = Math.max(this.rounds, round);
    return value;
  }
}
