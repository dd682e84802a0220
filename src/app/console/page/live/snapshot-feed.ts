/**
 * Keeps the most recent cluster snapshots, so that the user can step back through them and the tour can wait for the
 * next one.
 */
import type { ClusterSnapshot } from '../../cluster-snapshot.ts';

const KEPT_MAX = 100;

export class SnapshotFeed {
  /** The recent snapshots, oldest first. */
  recent: readonly ClusterSnapshot[] = [];
  #waiting: ((snapshot: ClusterSnapshot) => void)[] = [];

  add(snapshot: ClusterSnapshot): void {
    this.recent = [...this.recent.slice(1 - KEPT_MAX), snapshot];
    for (const resolve of this.#waiting.splice(0)) resolve(snapshot);
  }

  next(): Promise<ClusterSnapshot> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
