/** The rows of `COPY table TO`: a scan of the table in key order, which returns the selected columns. */
import { must } from '../../../base/assert.ts';
import type { KvCursor } from '../../../base/kv/kv-txn.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { Yielder, type Batch, type Operator } from '../../exec/operator.ts';
import { nextParts } from '../../exec/tables/packed-parts.ts';
import { codecOf, type RowReader } from '../../exec/tables/table-codec.ts';
import type { Datum } from '../../types/datum.ts';
import { execPorts } from '../run/execution.ts';
import type { SessionContext, YieldContext } from '../state/session-context.ts';
import { threshold } from '../../../base/thresholds.ts';
import { BatchMeter } from '../../exec/batch-meter.ts';
import { FetchedMemory } from '../../exec/fetched-memory.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';

/** After this many rows, the scan continues with packed rows, which are much cheaper to read from disk. */
const SHORT_TABLE_ROWS = threshold('copy-table-output.SHORT_TABLE_ROWS', 256, 0);

export class TableOutput implements Operator {
  readonly #read: RowReader;
  readonly #cursor: KvCursor | undefined;
  readonly #yielder: Yielder;
  readonly #fetched: FetchedMemory;
  readonly #meter: BatchMeter;
  readonly #countReads: (rows: number) => void;
  #parts: PackedPart[] = [];
  #rowCount = 0;

  constructor(
    ctx: YieldContext & Pick<SessionContext, 'block' | 'related' | 'settings'>,
    table: TableDescriptor,
    ordinals: readonly number[],
    memory: StatementMemory,
  ) {
    this.#fetched = new FetchedMemory(memory);
    this.#meter = new BatchMeter({ memory });
    const codec = codecOf(table);
    this.#read = codec.narrowReaderOf(ordinals);
    ctx.related.countScans(table, table.id, 1);
    this.#countReads = (rows) => ctx.related.countReads(table.id, 'scan', rows);
    this.#cursor = ctx.block?.txn.scan(codec.span, codec.fenceFor(ordinals));
    this.#yielder = new Yielder(execPorts(ctx));
  }

  *next(): Steps<Batch | undefined> {
    if (this.#cursor === undefined) return undefined;
    this.#meter.reset();
    const batch = yield* this.#rowCount < SHORT_TABLE_ROWS.value
      ? this.#nextRows(this.#cursor)
      : this.#nextPacked(this.#cursor);
    this.#countReads(batch?.length ?? 0);
    this.#rowCount += batch?.length ?? 0;
    yield* this.#yielder.after(batch?.length ?? 0);
    return batch;
  }

  *#nextRows(cursor: KvCursor): Steps<Batch | undefined> {
    const rows = yield* wait(cursor.next());
    this.#fetched.coverRows(rows ?? []);
    return rows?.map((row) => this.#meter.add(this.#read(row)));
  }

  *#nextPacked(cursor: KvCursor): Steps<Batch | undefined> {
    while (this.#parts.length === 0) {
      const parts = yield* nextParts(cursor);
      if (parts === undefined) return undefined;
      this.#fetched.coverParts(parts);
      this.#parts = parts.toReversed();
    }
    const { rows, from, to } = must(this.#parts.pop());
    const { readPacked, width } = this.#read;
    const batch: Batch = [];
    for (let row = from; row < to; row++) {
      const values = new Array<Datum>(width).fill(null);
      readPacked(rows, row, values);
      batch.push(this.#meter.add(values));
    }
    return batch;
  }

  close(): void {
    this.#meter.reset();
    this.#fetched.release();
    this.#cursor?.close();
  }
}
