/**
 * Block nested loop join, for a right side that exceeds memory and cannot be hash partitioned: the join has no
 * equality, or too many rows share one key.
 *
 * Both sides are written to scratch files. Each pass loads as many right rows as fit in memory (a chunk) and scans all
 * left rows against them. The match flags of the left rows are kept across passes.
 */
import { must } from '../../../base/assert.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import { MemoryBudget } from '../memory-budget.ts';
import { type Batch, type ExecPorts, type Operator, Yielder } from '../operator.ts';
import type { JoinKeys, JoinShape, RightRow } from '../operators/join-operators.ts';
import type { RowKey } from '../row-keys.ts';
import { RowFile } from './row-file.ts';
import { BatchMeter } from '../batch-meter.ts';
import { isSameKey } from '../../types/compare.ts';

interface ChunkRow extends RightRow {
  readonly key: RowKey | undefined;
}

export class ChunkedJoin {
  readonly #shape: JoinShape;
  readonly #keys: JoinKeys | undefined;
  readonly #budget: MemoryBudget;
  /**
   * Only limits the batch size, and charges no memory. The output rows refer to the chunk, which is already charged.
   */
  readonly #meter = new BatchMeter({});
  readonly #yielder: Yielder;
  readonly #left: RowFile;
  readonly #right: RowFile;
  /** 1 for each left row that has found a match, by position in the left file. */
  #hasPartner: Uint8Array | undefined;
  #rightReader: Operator | undefined;
  /** Right rows that have been read but are not in a chunk yet, in reverse order. */
  #next: Batch = [];
  #chunk: ChunkRow[] = [];
  #lefts: Operator | undefined;
  /** Left rows that have been read but not joined yet, in reverse order. */
  #pending: Batch = [];
  #place = 0;
  #isLastPass = false;
  #out: Batch = [];

  /** `keys` are the equality keys, if any, which must match in addition to the join condition. */
  constructor(
    scratch: ScratchFiles,
    shape: JoinShape,
    keys: JoinKeys | undefined,
    ports: ExecPorts,
  ) {
    this.#shape = shape;
    this.#keys = keys;
    this.#budget = new MemoryBudget('join', ports);
    this.#yielder = new Yielder(ports);
    this.#left = new RowFile(scratch);
    this.#right = new RowFile(scratch);
  }

  addLeft(row: Row): void {
    this.#left.add(row);
  }

  addRight(row: Row): void {
    this.#right.add(row);
  }

  /** Returns the next batch of joined rows. Call only after all rows of both sides have been added. */
  *next(): Steps<Batch | undefined> {
    this.#meter.reset();
    while (!this.#meter.isFull) {
      const left = this.#pending.pop();
      if (left !== undefined) {
        yield* this.#pass(left);
        continue;
      }
      if (this.#lefts === undefined && !(yield* this.#begin())) break;
      const rows = this.#lefts === undefined ? undefined : yield* this.#lefts.next();
      if (rows === undefined) yield* this.#endPass();
      else this.#pending = rows.reverse();
    }
    const batch = this.#out;
    this.#out = [];
    return batch.length === 0 ? undefined : batch;
  }

  close(): void {
    this.#left.close();
    this.#right.close();
    this.#chunk = [];
    this.#budget.reset();
  }

  /** Starts the next pass over the left side. Returns false if no pass is left. */
  *#begin(): Steps<boolean> {
    if (this.#isLastPass) return false;
    if (this.#hasPartner === undefined) this.#hasPartner = new Uint8Array(this.#left.count);
    yield* this.#fill();
    this.#isLastPass = this.#chunk.length === 0;
    if (this.#isLastPass && !['left', 'full', 'anti'].includes(this.#shape.kind)) return false;
    this.#place = 0;
    this.#lefts = this.#left.reader();
    return true;
  }

  /** Loads the next chunk: as many right rows as fit in memory. */
  *#fill(): Steps<void> {
    this.#chunk = [];
    this.#budget.reset();
    this.#rightReader ??= this.#right.reader();
    for (;;) {
      for (let row = this.#next.pop(); row !== undefined; row = this.#next.pop()) {
        // A chunk needs at least one row to make progress, so the first row either fits or fails the statement.
        if (this.#chunk.length === 0) this.#budget.addRow(row);
        else if (!this.#budget.tryAddRows([row])) {
          this.#next.push(row);
          return;
        }
        this.#chunk.push({ row, isMatched: false, key: this.#keys?.right(row) });
      }
      const rows = yield* this.#rightReader.next();
      if (rows === undefined) return;
      this.#next = rows.reverse();
    }
  }

  *#endPass(): Steps<void> {
    this.#lefts = undefined;
    const { kind } = this.#shape;
    for (const { row, isMatched } of this.#chunk) {
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
      if (isMatched) continue;
      if (kind === 'right anti') this.#emit(row);
      else if (kind === 'right' || kind === 'full') this.#emit(this.#pair(undefined, row));
    }
    this.#chunk = [];
    this.#budget.reset();
  }

  *#pass(left: Row): Steps<void> {
    const { kind, condition } = this.#shape;
    const place = this.#place++;
    const found = must(this.#hasPartner);
    if (this.#isLastPass) {
      if (found[place] === 1) return;
      if (kind === 'anti') this.#emit(left);
      else if (kind === 'left' || kind === 'full') this.#emit(this.#pair(left, undefined));
      return;
    }
    const isTest = kind === 'semi' || kind === 'anti';
    if (isTest && found[place] === 1) return;
    const key = this.#keys?.left(left);
    for (const right of this.#chunk) {
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
      if (this.#keys !== undefined && (key === undefined || !isSameKey(key, right.key))) continue;
      const pair = this.#pair(left, right.row);
      if (condition !== undefined && !(yield* evaluating(() => condition(pair)))) continue;
      found[place] = 1;
      if (isTest) break;
      if (kind === 'right semi' && !right.isMatched) this.#emit(right.row);
      right.isMatched = true;
      if (kind !== 'right semi' && kind !== 'right anti') this.#emit(pair);
    }
    if (kind === 'semi' && found[place] === 1) this.#emit(left);
  }

  #emit(row: Row): void {
    this.#out.push(this.#meter.add(row));
  }

  #pair(left: Row | undefined, right: Row | undefined): Datum[] {
    const { leftSlots, rightSlots } = this.#shape;
    return [
      ...leftSlots.map((slot) => left?.[slot] ?? null),
      ...rightSlots.map((slot) => right?.[slot] ?? null),
    ];
  }
}
