/** Merges two cursors over one memtable. If both have a key, the first cursor takes precedence. */
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableCursor } from './entry-blocks.ts';
import type { MemVersion } from './version-rows.ts';

export class MergedCursor implements TableCursor {
  readonly #first: TableCursor;
  readonly #second: TableCursor;
  readonly #isReverse: boolean;
  /** The cursor that is positioned at `key`. */
  #current: TableCursor;
  key: Key | undefined;

  constructor(first: TableCursor, second: TableCursor, isReverse: boolean) {
    this.#first = first;
    this.#second = second;
    this.#isReverse = isReverse;
    this.#current = first;
    this.#settle();
  }

  move(): void {
    if (this.#first.key === this.#second.key) this.#second.move();
    this.#current.move();
    this.#settle();
  }

  newest(): MemVersion | undefined {
    return this.#current.newest();
  }

  at(ts: Timestamp): MemVersion | undefined {
    return this.#current.at(ts);
  }

  #settle(): void {
    const first = this.#first.key;
    const second = this.#second.key;
    const isSecondNext =
      second !== undefined &&
      (first === undefined || (this.#isReverse ? second > first : second < first));
    this.#current = isSecondNext ? this.#second : this.#first;
    this.key = this.#current.key;
  }
}
