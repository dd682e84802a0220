/**
 * What one statement asks of the cluster and of scratch files, for EXPLAIN ANALYZE. A meter is found by the signal that
 * cancels the statement, which all its calls carry anyway: while none is attached that takes one comparison.
 */
import type { Cancellation } from '../base/cancellation.ts';
import { cancellationOf } from '../base/cancellation.ts';

/** Of an operator, with those below it. Bytes of ranges are those of keys and values. */
export class Usage {
  readonly ranges = new Set<number>();
  requests = 0;
  /** Those that went to another node. */
  remoteRequests = 0;
  readBytes = 0;
  /** Those that came from another node. */
  movedBytes = 0;
  scratchFiles = 0;
  scratchReadBytes = 0;
  scratchWrittenBytes = 0;
}

export class Meter {
  /** Of the operators that are at work, each of which is charged with what is asked for now. */
  charged: readonly Usage[] = [];
  /** Round trips to other nodes, one after the other. */
  rounds = 0;
  /** Entries of logs that a majority had to sync. */
  syncs = 0;
  lockWaits = 0;
  lockWaitMs = 0;
  retries = 0;

  /** Of round trips that are under way together, one counts. */
  async roundTrip<T>(answer: Promise<T>): Promise<T> {
    const round = this.rounds + 1;
    const value = await answer;
    this.rounds = Math.max(this.rounds, round);
    return value;
  }

  /** Gives what detaches it. */
  attach(signal: AbortSignal): () => void {
    const cancellation = cancellationOf(signal);
    attached.set(cancellation, this);
    return () => attached.delete(cancellation);
  }
}

/** At most one for each session. */
const attached = new Map<Cancellation | undefined, Meter>();

export function meterOf(cancellation: Cancellation | undefined): Meter | undefined {
  return attached.size === 0 ? undefined : attached.get(cancellation);
}
