/**
 * Removes dropped indexes from this node's replicas. Each node does so for itself, outside the Raft log.
 *
 * A replica gives up its part of a span only when a durable checkpoint has its threshold at or above the span's timestamp.
 * From then on every read that is allowed finds the schema fence of the drop, and no replay brings the rows back. The key
 * at which a range starts is left alone, because the table's fence lies there.
 */
import type { Key, Span } from '../../src/base/span.ts';
import { intersectSpans, keyAfter } from '../../src/base/span.ts';
import type { DroppedSpan } from '../../src/kv/space-admin.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';

interface Dropped extends DroppedSpan {
  /** The replicas from which the span has been removed, in the format of `#replicasOf`. */
  purgedFrom: string | undefined;
}

/** A span whose replicas all allow its removal, once the next checkpoint has ended. */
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
      // A range without writes has no other reason to raise its threshold.
      for (const { replica } of this.#store.groupsIn(dropped)) replica.raiseThresholdTo(dropped.ts);
      return dropped.purgedFrom === this.#replicasOf(dropped);
    });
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

  /** A checkpoint that began after `ready` must have ended. Gives up if the replicas have changed since. */
  async purge({ dropped, replicas }: ReadySpan, isStopped: () => boolean): Promise<void> {
    const isAllowed = (): boolean => !isStopped() && this.#replicasOf(dropped) === replicas;
    for (const { state } of this.#store.groupsIn(dropped)) {
      const { start, end } = state.descriptor;
      const rows = intersectSpans(dropped, { start: keyAfter(start), end });
      if (rows !== undefined && !(await this.#mvcc.purge(rows, isAllowed))) return;
    }
    if (isAllowed()) dropped.purgedFrom = replicas;
  }

  /** Changes with every split, merge, snapshot and removal of a replica that overlaps the span. */
  #replicasOf(span: Span): string {
    const names = this.#store.groupsIn(span).map(({ state, replica, hasData }) => {
      const { rangeId, generation, edition } = state.descriptor;
      return [rangeId, generation, edition, replica.installs, hasData].join('/');
    });
    return names.join(' ');
  }
}
