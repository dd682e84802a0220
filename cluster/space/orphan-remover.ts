/**
 * Removes the orphaned large values that version 7 could leave behind, in one pass over this node's values. A marker
 * records its end.
 *
 * Each replica decides for itself, and writes tombstones that are in no log entry. That is safe (RANGE-9):
 *
 * - A piece counts only once the write that stored it has been applied here. Before that, a replayed log or a Raft
 *   snapshot can have the piece without its row.
 * - A write keeps only the references of the version that it replaces, so no later version has the orphan's reference.
 * - The tombstone is not older than the row's newest version, so the value outlasts the versions that reference it.
 */
import { BulkPacer } from '../../base/bulk-pacer.ts';
import { makeAttemptId, rangeId, type NodeId } from '../../base/ids.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { must } from '../../base/assert.ts';
import type { Key } from '../../base/span.ts';
import { threshold } from '../../base/thresholds.ts';
import { maxTimestamp, TS_MAX, TS_ZERO } from '../../base/timestamp.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import { faultOf } from '../../storage/mvcc/large/check-values.ts';
import { pieceSpanOf, rowKeyOf } from '../../storage/mvcc/large/piece-keys.ts';
import { localKey } from '../../storage/mvcc/mvcc-key.ts';
import type { MvccScanResult } from '../../storage/mvcc/mvcc-types.ts';
import type { ReclaimerPorts } from './space-reclaimer.ts';

export interface OrphanPorts extends Pick<
  ReclaimerPorts,
  'env' | 'store' | 'mvcc' | 'disk' | 'onFatal'
> {
  readonly self: NodeId;
}

const MARKER = localKey(rangeId(1), 'orphans-removed');
const BATCH_BYTES = threshold('orphan-remover.BATCH_BYTES', 256 << 10, 100);
/** The pause before another look at a piece that cannot be judged yet. */
const RETRY_MS = 5000;

export class OrphanRemover {
  readonly #ports: OrphanPorts;
  readonly #pacer: BulkPacer;
  /** The first piece that has not been checked. Undefined once the pass has ended. */
  #next: Key | undefined = must(pieceSpanOf(TABLES_SPAN)).start;
  #isFirst = true;
  #notBeforeMs = -Infinity;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(ports: OrphanPorts) {
    this.#ports = ports;
    this.#pacer = new BulkPacer(ports.env);
  }

  /** Continues the pass if it can. Called periodically. */
  poll(): void {
    const { env, disk, onFatal } = this.#ports;
    if (this.#next === undefined || this.#running !== undefined || this.#isStopped) return;
    if (disk.isNearlyFull || env.clock.monotonicMs() < this.#notBeforeMs) return;
    this.#running = this.#continue()
      .catch(ignoreDamagedEntry)
      .catch(onFatal)
      .finally(() => {
        this.#running = undefined;
        this.#notBeforeMs = env.clock.monotonicMs() + RETRY_MS;
      });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #continue(): Promise<void> {
    const { mvcc, store } = this.#ports;
    if (this.#isFirst) {
      this.#isFirst = false;
      // A node without large values needs no marker.
      const isDone =
        !mvcc.mayHaveLargeValues || (await mvcc.readLocal()).some(({ key }) => key === MARKER);
      if (isDone) this.#next = undefined;
    }
    if (this.#next === undefined) return;
    const { end } = must(pieceSpanOf(TABLES_SPAN));
    for (let start: Key | undefined = this.#next; start !== undefined;) {
      this.#next = start;
      const { rows, resume }: MvccScanResult = await mvcc.scan({ start, end }, TS_MAX, {
        limitBytes: BATCH_BYTES.value,
      });
      if (this.#isStopped || !rows.map(({ key }) => this.#trySettle(key)).every(Boolean)) return;
      start = resume;
      await this.#pacer.pause();
    }
    await store.checkpoints.takeNext();
    if (this.#isStopped) return;
    await mvcc.writeLocal([{ key: MARKER, value: Uint8Array.of(1) }]);
    this.#next = undefined;
  }

  /** Removes the piece if it is an orphan. Returns false if that cannot be told yet. */
  #trySettle(piece: Key): boolean {
    const { mvcc, store, self } = this.#ports;
    const row = rowKeyOf(piece);
    const group = store.groupAt(row);
    if (group === undefined) return true;
    if (!group.hasData) return false;
    if (faultOf(mvcc, piece) !== 'orphaned') return true;
    const { threshold: collectedTs, maxTs, prepared, staged } = group.state;
    const storedTs = must(mvcc.newest(piece)).ts;
    const isApplied =
      storedTs < collectedTs &&
      staged.size === 0 &&
      [...prepared.values()].every(({ ts }) => ts > storedTs);
    if (!isApplied || group.applier.isApplying) return false;
    const ts = maxTimestamp(maxTs, mvcc.newest(row)?.ts ?? TS_ZERO);
    mvcc.apply([{ key: piece, value: null }], ts, makeAttemptId(ts, self, 0));
    return true;
  }
}
