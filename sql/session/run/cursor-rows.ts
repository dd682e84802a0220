/**
 * The rows of a cursor and its position: before the first row, on a row, or after the last. Rows are pulled from the
 * running query on demand. To scroll backward, rows already returned are kept according to a `Keeping` mode:
 *
 *   'no'      nothing is kept, and scrolling backward is an error
 *   'some'    rows are kept up to `SOME_BYTES_MAX`; beyond that, the same as 'no'
 *   'all'     rows are kept in memory shared by the session's cursors, and spill to disk beyond it
 *
 * `fetch` follows PostgreSQL's rules, including the odd ones: the position after the last row counts as one more row
 * once it has been reached, and FETCH 0 returns the current row again.
 */
import { type Steps, wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Yielder } from '../../exec/operator.ts';
import type { RowStore } from '../../exec/spill/row-store.ts';
import { rowBytes } from '../../exec/memory-budget.ts';
import type { FetchCursor } from '../../parser/ast/ast-statement.ts';
import type { Row } from '../../types/datum.ts';
import type { RowStream } from './row-stream.ts';
import type { ResultSink } from '../session-api.ts';

export type Keeping = 'no' | 'some' | 'all';

const SOME_BYTES_MAX = 1 << 20;

export type RowTest = (row: Row) => boolean;

type Sink = Pick<ResultSink, 'longRow' | 'row'>;

export class CursorRows {
  readonly #stream: RowStream;
  readonly #width: number;
  readonly #yielder: Yielder;
  /** Selects the rows to skip. It is evaluated when a row is first fetched. */
  readonly #skips: RowTest | undefined;
  #keeping: Keeping;
  #canGoBack: boolean;
  /** Rows that were returned earlier, or read ahead by `finish`. */
  readonly #kept: RowStore;
  #keptBytes = 0;
  /** 1-based position in `#kept`. It is 0 before the first row, and the row count plus one after the last. */
  #place = 0;
  #isRead = false;
  /** The row returned last, with its key columns after the visible ones. Undefined if the cursor is not on a row. */
  #current: Row | undefined;
  // These three fields track the position in the way that PostgreSQL does.
  #isAtStart = true;
  #isAtEnd = false;
  #position = 0;

  /** `width` is the number of leading columns that the client sees. */
  constructor(
    stream: RowStream,
    width: number,
    keeping: Keeping,
    ports: {
      readonly kept: RowStore;
      readonly yielder: Yielder;
      readonly skips?: RowTest | undefined;
    },
  ) {
    this.#stream = stream;
    this.#width = width;
    this.#keeping = keeping;
    this.#canGoBack = keeping !== 'no';
    this.#kept = ports.kept;
    this.#yielder = ports.yielder;
    this.#skips = ports.skips;
  }

  get canGoBack(): boolean {
    return this.#canGoBack;
  }

  get isRead(): boolean {
    return this.#isRead;
  }

  get current(): Row | undefined {
    return this.#current;
  }

  /** Reads and keeps all remaining rows, so that the cursor can outlive its transaction. */
  *finish(): Steps<void> {
    if (this.#isRead) return;
    const hasPlace = this.#keeping !== 'no';
    if (!hasPlace) this.#place = 0;
    this.#keeping = 'all';
    for (let row = yield* this.#read(); row !== undefined; row = yield* this.#read()) {
      this.#keep(row);
    }
  }

  close(): void {
    this.#stream.close();
    this.#forget();
  }

  /** Runs FETCH, or MOVE if there is no sink. Returns the number of rows fetched or skipped. */
  *fetch(move: Pick<FetchCursor, 'direction' | 'count'>, sink: Sink | undefined): Steps<number> {
    const count = move.count === 'all' ? Infinity : move.count;
    switch (move.direction) {
      case 'absolute':
        return yield* this.#absolute(count, sink);
      case 'relative':
        if (count === 0) return yield* this.#along(true, 0, sink);
        yield* this.#run(count > 0, Math.abs(count) - 1, undefined);
        return yield* this.#run(count > 0, 1, sink);
      default: {
        const isForward = (move.direction === 'forward') === count >= 0;
        return yield* this.#along(isForward, Math.abs(count), sink);
      }
    }
  }

  /** Does FETCH NEXT if the query's current batch has that row. Otherwise it has no effect, and returns undefined. */
  tryNext(): Row | undefined {
    if (this.#isRead || this.#skips !== undefined || this.#place < this.#kept.count)
      return undefined;
    const row = this.#stream.tryNext();
    if (row === undefined) return undefined;
    this.#advanceTo(row);
    this.#current = row;
    this.#noteMove(true, 1, false);
    return this.#visiblePartOf(row);
  }

  #visiblePartOf(row: Row): Row {
    return row.length === this.#width ? row : row.slice(0, this.#width);
  }

  *#along(isForward: boolean, count: number, sink: Sink | undefined): Steps<number> {
    if (count === 0) {
      const isOnRow = !this.#isAtStart && !this.#isAtEnd;
      if (sink === undefined || !isOnRow) return isOnRow ? 1 : 0;
      yield* this.#run(false, 1, undefined);
      return yield* this.#run(true, 1, sink);
    }
    if (!isForward && count === Infinity && sink === undefined) {
      const passed = this.#position > 0 && !this.#isAtEnd ? this.#position - 1 : this.#position;
      this.#rewind();
      return passed;
    }
    return yield* this.#run(isForward, count, sink);
  }

  *#absolute(count: number, sink: Sink | undefined): Steps<number> {
    if (count < 0) {
      yield* this.#run(true, Infinity, undefined);
      yield* this.#run(false, -count - 1, undefined);
      return yield* this.#run(false, 1, sink);
    }
    if (count - 1 <= this.#position / 2) {
      this.#rewind();
      yield* this.#run(true, count - 1, undefined);
    } else {
      const at = this.#position + (this.#isAtEnd ? 1 : 0);
      if (count <= at) yield* this.#run(false, at - count + 1, undefined);
      else yield* this.#run(true, count - at - 1, undefined);
    }
    return count === 0 ? 0 : yield* this.#run(true, 1, sink);
  }

  #rewind(): void {
    if (this.#isAtStart && !this.#isAtEnd) return;
    if (!this.#canGoBack) throw forwardOnly();
    this.#current = undefined;
    this.#place = 0;
    this.#position = 0;
    this.#isAtStart = true;
    this.#isAtEnd = false;
  }

  *#run(isForward: boolean, count: number, sink: Sink | undefined): Steps<number> {
    if (!isForward && !this.#canGoBack) throw forwardOnly();
    if (count <= 0 || (isForward ? this.#isAtEnd : this.#isAtStart)) return 0;
    let done = 0;
    let isOver = false;
    try {
      while (done < count) {
        if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
        const row = yield* isForward ? this.#next() : this.#previous();
        this.#current = row;
        isOver = row === undefined;
        if (row === undefined) break;
        done++;
        const values = this.#visiblePartOf(row);
        const long = sink?.longRow?.(values);
        const waiting = long === undefined ? sink?.row(values) : yield* this.#yielder.through(long);
        if (waiting instanceof Promise) yield* wait(waiting);
      }
    } finally {
      // Update the position even on an error, because a cursor WITH HOLD outlives a canceled FETCH.
      this.#noteMove(isForward, done, isOver);
    }
    return done;
  }

  #noteMove(isForward: boolean, done: number, isOver: boolean): void {
    if (isForward) {
      if (done > 0) this.#isAtStart = false;
      this.#isAtEnd = isOver;
      this.#position += done;
    } else {
      if (done > 0 && this.#isAtEnd) this.#position++;
      if (done > 0) this.#isAtEnd = false;
      this.#isAtStart = isOver;
      this.#position = isOver ? 0 : this.#position - done;
    }
  }

  *#next(): Steps<Row | undefined> {
    if (this.#place < this.#kept.count) {
      const known = yield* this.#kept.get(this.#place);
      this.#place++;
      return known;
    }
    const row = yield* this.#read();
    this.#advanceTo(row);
    return row;
  }

  /** Moves to a row that has just been read from the query, or past the last row. */
  #advanceTo(row: Row | undefined): void {
    if (row !== undefined && this.#keeping !== 'no') this.#keep(row);
    this.#place = this.#kept.count + (row === undefined ? 1 : 0);
  }

  *#previous(): Steps<Row | undefined> {
    if (this.#place > 0) this.#place--;
    return this.#place === 0 ? undefined : yield* this.#kept.get(this.#place - 1);
  }

  *#read(): Steps<Row | undefined> {
    if (this.#isRead) return undefined;
    let row = yield* this.#stream.next();
    while (row && this.#skips?.(row) === true) row = yield* this.#stream.next();
    if (row === undefined) {
      this.#isRead = true;
      this.#stream.close();
    }
    return row;
  }

  #keep(row: Row): void {
    const bytes = rowBytes(row);
    if (this.#keeping === 'some' && this.#keptBytes + bytes > SOME_BYTES_MAX) {
      this.#forget();
      this.#keeping = 'no';
      this.#canGoBack = false;
      return;
    }
    this.#keptBytes += bytes;
    this.#kept.add(row, bytes);
  }

  #forget(): void {
    this.#keptBytes = 0;
    this.#kept.close();
  }
}

function forwardOnly(): SqlError {
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, 'cursor can only scan forward', {
    hint: 'Declare it with SCROLL option to enable backward scan.',
  });
}
