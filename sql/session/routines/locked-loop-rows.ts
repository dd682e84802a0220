/**
 * The rows of a PL/pgSQL loop over a query FOR UPDATE or FOR SHARE. The loop's body may change rows that come later.
 *
 * A row that has been deleted is always skipped. An updated row is skipped where PostgreSQL skips it, which depends on
 * when PostgreSQL fetches it. A loop that may commit fetches one row at a time. Any other fetches 10 rows and then 50
 * at a time, so a short loop in a function visits all its rows even if it updates them.
 */
import type { Steps } from '../../../base/steps.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';
import type { Row } from '../../types/datum.ts';
import type { RowTests } from '../run/changed-rows.ts';
import type { RowStream } from '../run/row-stream.ts';

const FIRST_GROUP_ROWS = 10;
const GROUP_ROWS = 50;

export class LockedLoopRows {
  readonly memory: StatementMemory;
  isInGroups = false;
  readonly #stream: RowStream;
  /** The number of columns before the keys of the table rows. */
  readonly #width: number;
  readonly #tests: RowTests;
  #group: Row[] | undefined;
  #isRead = false;

  constructor(stream: RowStream, width: number, tests: RowTests) {
    this.memory = stream.memory;
    this.#stream = stream;
    this.#width = width;
    this.#tests = tests;
  }

  *next(): Steps<Row | undefined> {
    for (;;) {
      const row = this.#group?.shift();
      if (row === undefined) {
        if (this.#isRead) return undefined;
        yield* this.#fetchGroup();
      } else if (!(yield* this.#tests.isGone(row))) return row.slice(0, this.#width);
    }
  }

  *#fetchGroup(): Steps<void> {
    const size = !this.isInGroups ? 1 : this.#group === undefined ? FIRST_GROUP_ROWS : GROUP_ROWS;
    const group: Row[] = (this.#group = []);
    while (group.length < size && !this.#isRead) {
      const row = yield* this.#stream.next();
      if (row === undefined) this.#isRead = true;
      else if (!this.#tests.isChanged(row)) group.push(row);
    }
  }

  /** The tests may have to wait, so no row is at hand. */
  tryNext(): undefined {
    return undefined;
  }

  close(): void {
    this.#stream.close();
  }
}
