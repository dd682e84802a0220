/** Fills the copies of an online schema change from one snapshot, and records checkpoints on the way. */
import { must } from '../../../../base/assert.ts';
import { bulkSizes } from '../../../../base/bulk-sizes.ts';
import { indexPrefixOf, tableIdOf, tableSpan } from '../../../../base/kv/keyspace.ts';
import type { PackedRows } from '../../../../base/packed-rows.ts';
import type { Key, Span } from '../../../../base/span.ts';
import { wait, type Steps } from '../../../../base/steps.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { Copy, CopyPorts, Fill, FillPlace } from '../../../exec/online/copy-ports.ts';
import { SnapshotReads, published } from '../../../exec/online/snapshot-reads.ts';
import { LoadBatches } from '../../../exec/tables/load-batches.ts';
import { eachPart } from '../../../exec/tables/packed-parts.ts';
import type { CheckReads } from '../../../exec/tables/table-checks.ts';
import type { CopySteps } from './copy-steps.ts';

interface PassOptions {
  readonly ts: Timestamp;
  /** The prefixes of the indexes that the pass writes. */
  readonly targets: ReadonlySet<Key | undefined>;
  readonly report: Fill['report'];
}

export class FirstPass implements Fill {
  readonly source: CheckReads;
  readonly report: Fill['report'];
  readonly #ports: CopyPorts;
  readonly #steps: CopySteps;
  readonly #options: PassOptions;
  readonly #batches: LoadBatches;
  readonly #isResumed: boolean;
  #copyNumber = 0;
  #recordedMs: number;

  /** The caller must call `close`. */
  constructor(ports: CopyPorts, steps: CopySteps, options: PassOptions) {
    this.source = new SnapshotReads(ports, () => options.ts);
    this.report = options.report;
    this.#ports = ports;
    this.#steps = steps;
    this.#options = options;
    this.#isResumed = steps.checkpoint !== undefined;
    this.#recordedMs = ports.clock.monotonicMs();
    this.#batches = new LoadBatches({
      kv: ports.kv,
      signal: ports.signal,
      commit: (batch) => steps.load(batch),
      boundsOf: ({ firstTableId, packed }) => [
        tableSpan(firstTableId).end,
        must(indexPrefixOf(must(packed[0])[1].key(0))),
      ],
    });
  }

  /** Fills the part of a copy that lies beyond the last checkpoint. The copies must come in order. */
  *fill(copyNumber: number, copy: Copy): Steps<void> {
    const done = this.#steps.checkpoint?.fill;
    if (done !== undefined && copyNumber < done.copyNumber) return;
    this.#copyNumber = copyNumber;
    const from = done?.copyNumber === copyNumber ? done.place : { stage: 0, rowCount: 0 };
    this.report({ rowCount: from.rowCount, writtenCount: from.rowCount });
    yield* copy.fill(this, from);
  }

  write(rows: PackedRows): Steps<void> {
    return this.#batches.addPacked(must(tableIdOf(rows.key(0))), rows);
  }

  *written(): Steps<CheckReads> {
    const { targets, ts } = this.#options;
    yield* this.#batches.flush();
    const now = yield* published(this.#ports);
    // The writes of a statement that has taken over could look like violations of a constraint.
    yield* this.#steps.requireLoad();
    return new SnapshotReads(this.#ports, (key) => (targets.has(indexPrefixOf(key)) ? now : ts));
  }

  *checkpoint(place: FillPlace | undefined, outdatesEarlier = false): Steps<void> {
    const { clock } = this.#ports;
    const isDue =
      place !== undefined &&
      clock.monotonicMs() - this.#recordedMs >= bulkSizes.copyCheckpointMs.value;
    if (!isDue && !(outdatesEarlier && this.#steps.checkpoint !== undefined)) return;
    yield* this.#batches.flush();
    yield* this.#steps.step(
      place && { position: this.#options.ts, fill: { copyNumber: this.#copyNumber, place } },
    );
    this.#recordedMs = clock.monotonicMs();
  }

  *deleteLeftovers(span: Span): Steps<void> {
    if (!this.#isResumed) return;
    const steps = this.#steps;
    const cursor = (yield* this.written()).scan(span, undefined);
    yield* eachPart(cursor, function* ({ rows, from, to }): Steps<void> {
      yield* steps.step(steps.checkpoint, function* (txn): Steps<void> {
        for (let i = from; i < to; i++) yield* wait(txn.delete(rows.key(i), undefined));
      });
    });
  }

  close(): Steps<void> {
    return this.#batches.close();
  }
}
