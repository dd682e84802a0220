/**
 * Executes COPY ... FROM STDIN. Input rows are completed with defaults and inserted in batches, without row locks.
 * Memory use is bounded by the batch and the transaction's write buffer. The next chunk is requested only after the
 * previous one is processed, which applies backpressure to the client. Errors report their location: `COPY t, line 3,
 * column a: "x"`.
 */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { BinaryCopyInput } from './copy-binary.ts';
import type { CopyCounts } from './copy-counts.ts';
import type { CopyInput, CopyPlace, CopyRow, CopySource } from './copy-input.ts';
import type { CopyFormat } from './copy-options.ts';
import { TextCopyInput } from './copy-text-input.ts';
import type { RowSkipper } from './copy-skipper.ts';
import { evaluating, evaluatingEach } from '../evaluation-wait.ts';
import type { ExecPorts } from '../operator.ts';
import type { Predicate } from '../../compile/row-env.ts';
import { Yielder, ROWS_PER_WRITE } from '../operator.ts';
import type { RowWriter } from '../tables/table-writer.ts';
import { emptyRow } from '../tables/table-writer.ts';
import type { TriggerHost } from '../triggers/trigger-host.ts';
import { unlessCallingOut, withBufferedInserts } from '../triggers/trigger-host.ts';
import { BatchMeter, WRITE_BATCH } from '../batch-meter.ts';
import { FetchedMemory } from '../fetched-memory.ts';

/** The buffer of the input grows by doubling. */
const INPUT_COPIES = 2;
/**
 * A long COPY keeps this much beside its rows: its last chunks, its buffer of lines, and the pages of its writes. It is
 * reserved in one step, so that a COPY seldom fails after much work.
 */
const BUFFER_BYTES = 1280 << 10;
const SHORT_INPUT_BYTES = 64 << 10;

export interface CopyTarget {
  readonly writer: RowWriter;
  /** The table ordinals of the input's columns, in input order. */
  readonly ordinals: readonly number[];
  /** The columns that are filled with their default values. */
  readonly defaults: readonly { readonly ordinal: number; readonly evaluate: () => Datum }[];
  /** The values for the DEFAULT marker, in input order. */
  readonly markerDefaults?: CopySource['defaults'];
  readonly skipper?: RowSkipper | undefined;
  readonly where: Predicate | undefined;
  readonly triggers: Pick<TriggerHost, 'unwritten'>;
  readonly counts: CopyCounts;
  /** True if a check calls a volatile function, which must see all earlier rows. */
  readonly isRowByRow?: boolean;
  /** Receives the primary key of each inserted row. */
  readonly onInserted?: ((key: Key) => void) | undefined;
}

/** The caller releases the memory by ending its account. */
interface CopyPorts extends ExecPorts {
  readonly format: ReadContext;
  readonly warn: (message: string, hint: string) => void;
}

/** Returns the number of rows inserted. */
export function* copyFrom(
  target: CopyTarget,
  data: AsyncIterable<Uint8Array>,
  format: CopyFormat,
  ports: CopyPorts,
): Steps<number> {
  const { table } = target.writer;
  const columns = target.ordinals.flatMap((ordinal) => table.columns[ordinal] ?? []);
  const source = {
    table: table.name,
    columns,
    values: ports.format,
    defaults: target.markerDefaults,
  };
  const input =
    format.format === 'binary'
      ? new BinaryCopyInput(source, format)
      : new TextCopyInput(source, format);
  const chunks = data[Symbol.asyncIterator]();
  const yielder = new Yielder(ports, ROWS_PER_WRITE);
  const meter = new BatchMeter(ports, WRITE_BATCH);
  const inserter = new Inserter(target, input, yielder, meter);
  const buffers = ports.memory && new FetchedMemory(ports.memory);
  try {
    for (;;) {
      const chunk = yield* nextChunk(chunks, input);
      if (chunk.done === true) input.finish();
      else {
        target.counts.bytes += chunk.value.length;
        if (target.counts.bytes > SHORT_INPUT_BYTES)
          buffers?.cover(
            Math.max(BUFFER_BYTES, inserter.unparsedBytes * INPUT_COPIES),
            'input of COPY',
          );
        inserter.unparsedBytes += chunk.value.length;
        input.push(chunk.value);
      }
      yield* insertRows(inserter, yielder);
      if (chunk.done === true) break;
      yield* yielder.after(1);
    }
    yield* inserter.flush();
    target.skipper?.reportTotal();
    const doubt = input.warning();
    if (doubt !== undefined) ports.warn(doubt.message, doubt.hint);
    return inserter.count;
  } finally {
    // Close the stream even after an error, so that the session does not wait for the rest of the client's data.
    if (chunks.return !== undefined) yield* wait(chunks.return());
  }
}

class Inserter {
  readonly #target: CopyTarget;
  readonly #input: CopyInput;
  readonly #yielder: Yielder;
  readonly #empty: readonly Datum[];
  readonly #meter: BatchMeter;
  #rows: Datum[][] = [];
  #lines: number[] = [];
  #texts: CopyPlace['text'][] = [];
  /** The input of those rows that may be skipped or have a DEFAULT marker. */
  readonly #inputs = new WeakMap<Row, CopyRow>();
  /** True if a row may be left out. The progress then counts a row when it is kept, and not as soon as it is read. */
  readonly #isFiltered: boolean;
  count = 0;
  /** The size of the chunks since the last one in which a row has ended. */
  unparsedBytes = 0;

  constructor(target: CopyTarget, input: CopyInput, yielder: Yielder, meter: BatchMeter) {
    this.#meter = meter;
    this.#yielder = yielder;
    this.#target = target;
    this.#input = input;
    this.#empty = emptyRow(target.writer.table);
    this.#isFiltered = (target.where ?? target.skipper ?? target.writer.approver) !== undefined;
  }

  /** Reads rows until the batch is full. Returns false if the input runs out first. */
  fill(): boolean {
    while (!this.#meter.isFull) {
      const read = this.#input.next();
      if (read === undefined) return false;
      const row = this.#rowOf(read);
      this.unparsedBytes = 0;
      this.#rows.push(this.#meter.add(row));
      if (read.record !== undefined) {
        this.#inputs.set(row, read);
        this.#meter.add(read.record.fields);
      }
      this.#lines.push(read.line);
      this.#texts.push(read.text);
      if (!this.#isFiltered) this.#target.counts.rows++;
      if (this.#target.isRowByRow === true) break;
    }
    return true;
  }

  #rowOf({ values }: CopyRow): Datum[] {
    const { ordinals } = this.#target;
    const row = this.#empty.slice();
    for (let i = 0; i < ordinals.length; i++) row[ordinals[i] ?? 0] = values[i] ?? null;
    return row;
  }

  /** Inserts the rows that have been read so far. */
  *flush(): Steps<void> {
    yield* this.#insertRead();
    this.#meter.reset();
  }

  *#insertRead(): Steps<void> {
    const read = this.#rows;
    const [lines, texts] = [this.#lines, this.#texts];
    const placeOf = (at: number): CopyPlace => ({ line: lines[at] ?? 0, text: texts[at] });
    this.#rows = [];
    this.#lines = [];
    this.#texts = [];
    const { defaults, writer, triggers, markerDefaults, counts } = this.#target;
    if (defaults.length === 0 && !this.#isFiltered && markerDefaults === undefined) {
      const rows: Row[] = [];
      yield* evaluatingEach(read, (row) => rows.push(writer.completed(row)), this.#yielder);
      return yield* this.#write(rows, placeOf);
    }
    const made = { rows: [] as Row[], indexes: [] as number[] };
    const flush = (): Steps<void> => {
      const indexes = made.indexes.splice(0);
      return this.#write(made.rows.splice(0), (i) => placeOf(indexes[i] ?? -1));
    };
    const keep = (row: Row, at: number): void => {
      made.rows.push(writer.completed(row));
      made.indexes.push(at);
      if (this.#isFiltered) counts.rows++;
    };
    const buffer = { table: unlessCallingOut(writer.table), flush };
    yield* withBufferedInserts(triggers, buffer, this.#prepareRows(read, keep));
    yield* flush();
  }

  /** Applies defaults, the WHERE clause and BEFORE triggers to the rows, and passes the remaining ones to `keep`. */
  *#prepareRows(read: readonly Datum[][], keep: (row: Row, at: number) => void): Steps<void> {
    const { defaults, where, writer, ordinals, skipper, markerDefaults, counts } = this.#target;
    const isWanted = (row: Datum[]): boolean => {
      const input = (skipper ?? markerDefaults) && this.#inputs.get(row);
      if (input !== undefined) {
        if (skipper?.skips(input) === true) {
          counts.skippedRows++;
          return false;
        }
        for (const i of input.record?.marked ?? []) {
          const ordinal = ordinals[i];
          if (ordinal !== undefined) row[ordinal] = markerDefaults?.[i]?.() ?? null;
        }
      }
      for (const { ordinal, evaluate } of defaults) row[ordinal] = evaluate();
      if (where === undefined || where(row)) return true;
      counts.excludedRows++;
      return false;
    };
    const { approver } = writer;
    if (approver === undefined) {
      let at = 0;
      return yield* evaluatingEach(
        read,
        (row) => {
          if (isWanted(row)) keep(row, at);
          at++;
        },
        this.#yielder,
      );
    }
    for (const [at, row] of read.entries()) {
      if (!(yield* evaluating(() => isWanted(row), read.length - at))) continue;
      const approved = yield* approver.insert(row);
      if (approved !== undefined) keep(approved, at);
    }
  }

  *#write(rows: readonly Row[], placeOf: (index: number) => CopyPlace): Steps<void> {
    if (rows.length === 0) return;
    const { writer, onInserted } = this.#target;
    try {
      yield* writer.insert(rows, false);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      const failed = writer.failedRow;
      const isEmpty = this.#target.ordinals.every((ordinal) => rows[failed]?.[ordinal] === null);
      throw this.#input.withRowLocation(error, placeOf(failed), isEmpty);
    }
    this.count += rows.length;
    if (onInserted !== undefined) rows.forEach((row, i) => onInserted(writer.writtenKey(row, i)));
  }
}

function* nextChunk(
  chunks: AsyncIterator<Uint8Array>,
  input: CopyInput,
): Steps<IteratorResult<Uint8Array>> {
  try {
    return yield* wait(chunks.next());
  } catch (error) {
    throw error instanceof SqlError ? input.withLocation(error) : error;
  }
}

/** Inserts the received rows in full batches. A partial batch waits for more input. */
function* insertRows(inserter: Inserter, yielder: Yielder): Steps<void> {
  try {
    while (inserter.fill()) {
      yield* inserter.flush();
      yield* yielder.after(WRITE_BATCH.rows.value);
    }
  } catch (error) {
    // Insert the earlier rows first. One of them may fail too, and the first error must be the one reported.
    if (error instanceof SqlError) yield* inserter.flush();
    throw error;
  }
}
