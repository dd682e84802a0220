/**
 * Stable external merge sort. Rows that do not fit in memory are spilled as sorted runs, which are merged as the output
 * is read.
 *
 * With a limit it is a top-N sort. Whenever twice the limit has accumulated, the rows beyond the limit are dropped.
 * Later input rows that sort after the last remaining row are skipped.
 */
import { must } from '../../../base/assert.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { MemoryBudget, datumBytes, rowBytes } from '../memory-budget.ts';
import type { SortKey } from '../key-order.ts';
import { compareKeys, evaluateKeys } from '../key-order.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import { AbbreviatedSort } from '../abbreviated-sort.ts';
import type { Work } from '../../../base/work.ts';
import { runToCompletion } from '../../../base/work.ts';
import { RowFile } from '../spill/row-file.ts';
import { keepFirstRows } from '../vectors/first-rows.ts';
import { MergeOperator } from './merge-operator.ts';
import { LimitOperator, RowsOperator } from './row-operators.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Steps } from '../../../base/steps.ts';
import { BULK_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { RowStore } from '../spill/row-store.ts';
import { threshold } from '../../../base/thresholds.ts';

interface Entry {
  readonly row: Row;
  readonly keys: readonly Datum[];
  /** The estimated size. A sort key that is just a column of the row is not counted twice. */
  readonly bytes: number;
}

interface Run {
  readonly file: RowFile;
  /** The number of merge passes that the run's rows have been through. */
  readonly level: number;
}

/** Up to this limit, a top-N sort copies only the rows that it keeps, and inserts each at its sorted position. */
const SMALL_LIMIT_MAX = threshold('sort-operator.SMALL_LIMIT_MAX', 500, 0);
/** A top-N sort collects at least this many rows before it drops any. */
const TOP_ROWS_MIN = threshold('sort-operator.TOP_ROWS_MIN', 64, 1);
/**
 * This many runs of one level are merged into one run of the next. Each run needs a file, and a block of memory while
 * it is read.
 */
const MERGED_RUNS = threshold('sort-operator.MERGED_RUNS', 64, 2);
/** Fewer runs are merged at a time if holding one row of each would take more than this. */
const MERGE_BYTES = threshold('sort-operator.MERGE_BYTES', 4 << 20, 256);

export class SortOperator implements Operator {
  readonly #input: Operator;
  readonly #keys: readonly SortKey[];
  readonly #limit: number;
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  readonly #sorter: AbbreviatedSort;
  readonly #scratch: ScratchFiles | undefined;
  readonly #runs: Run[] = [];
  #entries: Entry[] = [];
  /** The top-N cutoff: rows that sort after this entry are not needed. */
  #last: Entry | undefined;
  #sorted: Operator | undefined;
  #widestBytes = 0;
  /** The rows that a small top-N sort could not insert without yielding. */
  #postponed: RowStore | undefined;
  readonly #ports: ExecPorts;

  constructor(input: Operator, keys: readonly SortKey[], ports: ExecPorts, limit = Infinity) {
    this.#input = input;
    this.#ports = ports;
    this.#keys = keys;
    this.#limit = limit;
    this.#sorter = new AbbreviatedSort(keys, ports);
    this.#scratch = ports.scratch;
    this.#budget = new MemoryBudget('sort', ports);
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    this.#sorted ??= yield* this.#sort();
    const batch = yield* this.#sorted.next();
    yield* this.#yielder.after(batch?.length ?? 0);
    return batch;
  }

  close(): void {
    this.#input.close();
    this.#sorted?.close();
    this.#postponed?.close();
    for (const { file } of this.#runs) file.close();
    this.#entries = [];
    this.#budget.reset();
  }

  *#sort(): Steps<Operator> {
    const yielder = this.#yielder;
    yield* this.#limit <= SMALL_LIMIT_MAX.value ? this.#takeFew() : this.#takeMany(this.#input);
    const rows = new Array<Row>(this.#entries.length);
    yield* yielder.each(this.#entries, ({ row }, i) => (rows[i] = row));
    this.#entries = [];
    const rest = new RowsOperator(rows);
    return this.#runs.length === 0 ? rest : this.#merged(this.#runs, [rest]);
  }

  /**
   * Reads the input for a small limit. Most rows are rejected without being copied. A visitor cannot yield, so it
   * keeps the entries sorted, which takes only a few comparisons for each row. If even those are too expensive, the row
   * is sorted afterward. So are all later rows that precede the cutoff, which keeps the sort stable.
   */
  *#takeFew(): Steps<void> {
    const take = (row: Row): void => {
      const keys = evaluateKeys(this.#keys, row);
      const endSteps = stepsDone() + BULK_STEPS.value;
      if (!this.#isWanted(keys)) return;
      const entry = entryOf(row.slice(), keys);
      const place = this.#postponed === undefined ? this.#placeOf(entry, endSteps) : undefined;
      if (place !== undefined) this.#insert(entry, place);
      else
        (this.#postponed ??= new RowStore(new MemoryBudget('sort', this.#ports), this.#ports)).add(
          entry.row,
        );
    };
    yield* visitRows(this.#input, take, this.#yielder, (selection) => {
      keepFirstRows(selection, this.#keys, this.#last?.keys, this.#limit);
    });
    if (this.#postponed !== undefined) yield* this.#takeMany(this.#postponed.reader());
  }

  /** Returns the sorted position of a new entry, or undefined if the search is unfinished at `endSteps`. */
  #placeOf(entry: Entry, endSteps: number): number | undefined {
    const entries = this.#entries;
    let low = 0;
    for (let high = Math.min(entries.length, this.#limit - 1); low < high;) {
      if (stepsDone() >= endSteps) return undefined;
      const middle = (low + high) >>> 1;
      if (this.#sorter.compare(entry, must(entries[middle])) < 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #insert(entry: Entry, place: number): void {
    const entries = this.#entries;
    // The new entry precedes the cutoff, and so replaces it.
    if (entries.length === this.#limit) {
      const dropped = entries.pop();
      if (dropped === undefined) return;
      this.#budget.giveBack(dropped.bytes, 1);
    }
    if (!this.#budget.tryAdd(entry.bytes)) {
      runToCompletion(this.#spill());
      this.#budget.add(entry.bytes);
    }
    // A spill has emptied the entries.
    const low = Math.min(place, entries.length);
    entries.splice(low, 0, entry);
    if (entries.length === this.#limit) this.#last = entries.at(-1);
  }

  *#takeMany(input: Operator): Steps<void> {
    const yielder = this.#yielder;
    for (let b = yield* input.next(); b !== undefined; b = yield* input.next()) {
      for (const row of b) {
        const keys = evaluateKeys(this.#keys, row);
        const entry = this.#isWanted(keys) ? entryOf(row, keys) : undefined;
        if (entry !== undefined && !this.#tryAdd(entry)) {
          yield* yielder.through(this.#spillAndAdd(entry));
          yield* this.#mergeRuns();
        }
        if (yielder.isDue()) yield* yielder.yieldNow();
      }
    }
    yield* yielder.through(this.#sortEntries());
  }

  #isWanted(keys: readonly Datum[]): boolean {
    return this.#last === undefined || compareKeys(this.#keys, keys, this.#last.keys) < 0;
  }

  #tryAdd(entry: Entry): boolean {
    const isFull = this.#entries.length >= Math.max(this.#limit * 2, TOP_ROWS_MIN.value);
    if (isFull || !this.#budget.tryAdd(entry.bytes)) return false;
    this.#entries.push(entry);
    return true;
  }

  /** Sorts the buffered entries and drops those beyond the limit. */
  *#sortEntries(): Work {
    const entries = this.#entries;
    yield* this.#sorter.sort(entries);
    if (entries.length < this.#limit) return;
    while (entries.length > this.#limit) {
      this.#budget.giveBack(must(entries.pop()).bytes, 1);
      yield 1;
    }
    this.#last = entries.at(-1);
  }

  *#spillAndAdd(next: Entry): Work {
    yield* this.#sortEntries();
    if (this.#tryAdd(next)) return;
    yield* this.#spill();
    this.#budget.add(next.bytes);
    this.#entries.push(next);
  }

  /** Writes the entries, which must be sorted, as a run. */
  *#spill(): Work {
    if (this.#scratch === undefined || this.#entries.length === 0) return;
    const file = new RowFile(this.#scratch);
    this.#runs.push({ file, level: 0 });
    for (const { row } of this.#entries) {
      file.add(row);
      this.#widestBytes = Math.max(this.#widestBytes, rowBytes(row));
      yield 1;
    }
    this.#entries.length = 0;
    this.#budget.reset();
  }

  *#mergeRuns(): Steps<void> {
    const runs = this.#runs;
    const count = Math.max(
      2,
      Math.min(MERGED_RUNS.value, Math.floor(MERGE_BYTES.value / this.#widestBytes)),
    );
    for (let level = 0; runs.at(-count)?.level === level; level++) {
      const merged = this.#merged(runs.slice(-count));
      const file = new RowFile(must(this.#scratch));
      runs.push({ file, level: level + 1 });
      yield* visitRows(merged, (row) => file.add(row), this.#yielder);
      for (const run of runs.splice(-count - 1, count)) run.file.close();
    }
  }

  /** Merges the runs and the `later` inputs. Equal rows keep their input order. */
  #merged(runs: readonly Run[], later: readonly Operator[] = []): Operator {
    const inputs = [...runs.map(({ file }) => file.reader()), ...later];
    return new LimitOperator(new MergeOperator(inputs, this.#keys, this.#yielder), 0, this.#limit);
  }
}

function entryOf(row: Row, keys: readonly Datum[]): Entry {
  let bytes = rowBytes(row);
  for (const key of keys) if (!row.includes(key)) bytes += datumBytes(key);
  return { row, keys, bytes };
}
