/**
 * The steps between reading a row and updating or deleting it: running BEFORE triggers, and checking that the row is
 * unchanged.
 *
 * A statement computes the new row and its index entries from the version that it read. If a function or trigger that
 * it invoked has changed the row in the meantime, the statement fails, as in PostgreSQL.
 */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Row } from '../../types/datum.ts';
import { codecOf } from '../tables/table-codec.ts';
import type { RowWriter } from '../tables/table-writer.ts';
import type { TriggerHost } from './trigger-host.ts';
import { isIdentical } from '../../types/identity.ts';
import { fetchInto, fetchingOnDemand, slotsOf } from '../tables/unfetched-values.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';

type Verb = 'updated' | 'deleted';

interface RowAsRead {
  readonly key: Key;
  readonly row: Row;
  /** For each table column, a negative value if the column was not read. If absent, all columns were read. */
  readonly slots?: readonly number[];
}

export class RowChanger {
  readonly #txn: KvTxn;
  readonly #host: TriggerHost;
  readonly #writer: RowWriter;
  readonly #since: number;

  /** `since` is the value that the trigger host's `writeCount` had when the snapshot for reading the rows was taken. */
  constructor(writer: RowWriter, txn: KvTxn, host: TriggerHost, since = host.writeCount) {
    this.#txn = txn;
    this.#host = host;
    this.#writer = writer;
    this.#since = since;
  }

  /** False if `mayRemove` would just return true. */
  get hasHooks(): boolean {
    return this.#writer.approver !== undefined || this.#haveRoutinesWritten;
  }

  /**
   * Runs the BEFORE UPDATE triggers and returns the row to write, with its generated columns. Returns undefined if a
   * trigger skips the update.
   */
  updated(read: RowAsRead, given: Row): Steps<Row | undefined> {
    return this.hasHooks ? this.#approved(read, given) : this.#completed(read, given);
  }

  /** Returns the result of `updated`, or undefined if that may have to wait. */
  peekUpdated(before: Row, given: Row): Row | undefined {
    return this.hasHooks ? undefined : this.#peekCompleted(before, given);
  }

  #peekCompleted(before: Row, given: Row): Row | undefined {
    return hasUnfetched(before) || hasUnfetched(given) ? undefined : this.#writer.completed(given);
  }

  #completed({ row }: RowAsRead, given: Row): Steps<Row> {
    const writer = this.#writer;
    const whole = this.#peekCompleted(row, given);
    if (whole !== undefined) return wait(whole);
    const owned = { txn: this.#txn, columns: writer.table.columns, rows: [row, given] };
    return fetchingOnDemand(owned, () => writer.completed(given, row));
  }

  *#approved(read: RowAsRead, given: Row): Steps<Row | undefined> {
    const { approver } = this.#writer;
    if (this.#haveRoutinesWritten) yield* this.#requireUnchanged(read, 'updated');
    if (approver === undefined) return yield* this.#completed(read, given);
    const count = this.#host.writeCount;
    const approved = yield* approver.update(read.key, read.row, given, () =>
      this.confirm(read, 'deleted'),
    );
    if (approved === undefined) return undefined;
    if (this.#host.writeCount !== count) yield* this.#requireUnchanged(read, 'updated');
    return yield* this.#completed(read, approved);
  }

  *mayRemove(read: RowAsRead): Steps<boolean> {
    const { approver } = this.#writer;
    if (this.#haveRoutinesWritten) yield* this.#requireUnchanged(read, 'deleted');
    if (approver === undefined) return true;
    const count = this.#host.writeCount;
    if (!(yield* approver.remove(read.key, read.row))) return false;
    if (this.#host.writeCount !== count) yield* this.#requireUnchanged(read, 'deleted');
    return true;
  }

  /**
   * Checks that the row is still as it was read. Call just before writing it, if functions may have run since it was
   * approved.
   */
  *confirm(read: RowAsRead, verb: Verb): Steps<void> {
    if (this.#haveRoutinesWritten) yield* this.#requireUnchanged(read, verb);
  }

  get #haveRoutinesWritten(): boolean {
    return this.#host.writeCount !== this.#since;
  }

  *#requireUnchanged({ key, row, slots }: RowAsRead, verb: Verb): Steps<void> {
    const { table, keyFence } = this.#writer.codecAt(key);
    if (!this.#host.hasWritten(table.id, this.#since)) return;
    if (this.#writer.approver?.hasErased?.(key) === true) return;
    const value = yield* wait(this.#txn.get(key, keyFence));
    if (value !== undefined) {
      const now = this.#writer.rowOf({ key, value });
      const read = now.map((each, i) => ((slots?.[i] ?? 0) < 0 ? null : each));
      const { columns } = this.#writer.table;
      const isSameAt = (i: number): boolean => isIdentical(row[i] ?? null, read[i] ?? null);
      if (columns.every((_, i) => isSameAt(i))) return;
      const then = row.slice();
      yield* fetchInto(this.#txn, [then, read], slotsOf(columns));
      const codec = codecOf(this.#writer.table);
      if (
        Buffer.compare(codec.encodeValue(then, Infinity), codec.encodeValue(read, Infinity)) === 0
      )
        return;
    }
    throw new SqlError(
      SQLSTATE.TRIGGERED_DATA_CHANGE_VIOLATION,
      `tuple to be ${verb} was already modified by an operation triggered by the current command`,
      {
        hint:
          'Consider using an AFTER trigger instead of a BEFORE trigger ' +
          'to propagate changes to other rows.',
      },
    );
  }
}
