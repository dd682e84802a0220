/**
 * Removes dropped indexes from this node's replicas. Each node does this independently, outside the Raft log.
 *
 * A replica deletes its part of a span only after a checkpoint has recorded a GC threshold at or above the span's drop
 * timestamp. From then on, every permitted read sees the schema fence written by the drop, and log replay cannot bring
 * the rows back. A range's start key is not deleted, because it holds the table's schema fence.
 */
import type { Key, Span } from '../../base/span.ts';
import { intersectSpans, keyAfter } from '../../base/span.ts';
import type { DroppedSpan } from '../../base/kv/space-admin.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';

interface Dropped extends DroppedSpan {
  /** The replicas from which the span has been removed, in the format of `#replicasOf`. */
  purgedFrom: string | undefined;
}

/** A span that all local replicas can delete once the next checkpoint has finished. */
export interface ReadySpan {
  readonly dropped: Dropped;
  readonly replicas: string;
}

export class DroppedSpans {
  readonly #store: Store;
  readonly #mvcc: Mvcc;
  /** The spans of the last request, by start key. */
  #spans = new Map<Key, Dropped>();

  constructor(store: Store, mvcc: Mvcc) {
    this.#store = store;
    this.#mvcc = mvcc;
  }

  /** Replaces the requested spans. Returns for each span whether this node has removed it. */
  request(spans: readonly DroppedSpan[]): boolean[] {
    const known = this.#spans;
    this.#spans = new Map();
    return spans.map(({ start, end, ts }) => {
      const dropped = known.get(start) ?? { start, end, ts, purgedFrom: undefined };
      this.#spans.set(start, dropped);
      // A range without writes has no other reason to raise its GC threshold.
      for (const { replica } of this.#store.groupsIn(dropped)) replica.raiseThresholdTo(dropped.ts);
      return dropped.purgedFrom === this.#replicasOf(dropped);
    });
  }

  /** The spans of the last request. */
  requested(): readonly DroppedSpan[] {
    return [...this.#spans.values()];
  }

  /** Returns whether this node still stores a span that was dropped after `ts`. */
  hasAnyAfter(ts: Timestamp): boolean {
    return [...this.#spans.values()].some(
      (dropped) => dropped.ts > ts && this.#store.groupsIn(dropped).length > 0,
    );
  }

  ready(): ReadySpan[] {
    return [...this.#spans.values()].flatMap((dropped) => {
      const replicas = this.#replicasOf(dropped);
      const allows = ({ hasData, state }: RaftGroup): boolean =>
        hasData && state.threshold >= dropped.ts;
      const isReady =
        dropped.purgedFrom !== replicas && this.#store.groupsIn(dropped).every(allows);
      return isReady ? [{ dropped, replicas }] : [];
    });
  }

  /**
   * Deletes a span's rows. A checkpoint that started after `ready` returned the span must have finished. Stops if the
   * replicas have changed since then.
   */
  async purge({ dropped, replicas }: ReadySpan, isStopped: () => boolean): Promise<void> {
    const isAllowed = (): boolean => !isStopped() && this.#replicasOf(dropped) === replicas;
    for (const { state } of this.#store.groupsIn(dropped)) {
      const { start, end } = state.descriptor;
      const rows = intersectSpans(dropped, { start: keyAfter(start), end });
      if (rows !== undefined && !(await this.#mvcc.purge(rows, isAllowed))) return;
    }
    if (isAllowed()) dropped.purgedFrom = replicas;
  }

  /**
   * Returns a fingerprint of the local replicas that overlap the span. It changes with every split, merge, snapshot and
   * replica removal.
   */
  #replicasOf(span: Span): string {
    const names = this.#store.groupsIn(span).map(({ state, replica, hasData }) => {
      const { rangeId, generation, edition } = state.descriptor;
      return [rangeId, generation, edition, replica.installs, hasData].join('/');
    });
    return names.join(' ');
  }
}
