/**
 * Deferred row programs (TXN-17). On a contended table, a single-row update is postponed and runs at the leader as part
 * of the commit, so that its row is not locked across client round trips.
 *
 * When the statement arrives, the gateway neither locks the row nor fetches it from the leader. It predicts the result
 * from its own replica: the row exists, it satisfies the conditions, and the program does not fail. The commit carries
 * the program to the leader, where it must behave as predicted. Otherwise it is run as an ordinary statement. A later
 * statement that accesses the same table first *flushes* the table's deferred programs, which runs them as ordinary
 * statements.
 *
 * Updates of uncontended tables are not deferred, because some applications rely on an UPDATE blocking other writers.
 * Commutative increments (escrow: O'Neil, TODS 1986) would also work across ranges, but for only one kind of statement.
 *
 * Locking any other row also flushes, so locks are requested in statement order. Inserting a new row needs no flush,
 * because no other transaction waits for that row.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { TableFence } from '../../../base/kv/kv-client.ts';
import type { DeferrableProgram, RowTxn } from '../../../base/kv/row-programs.ts';
import { must } from '../../../base/assert.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { DeferredProgram } from '../../protocol/requests.ts';
import type { TxnServices } from '../txn-services.ts';

/**
 * Limits on the number of deferred programs per transaction, and on the size of each. They keep the commit request
 * small, and the leader's synchronous step short.
 */
const PROGRAMS_MAX = 32;
const PROGRAM_BYTES_MAX = 4096;

interface Deferred extends DeferredProgram {
  /** The program's sequence number among the transaction's writes. */
  readonly seq: number;
  readonly program: DeferrableProgram;
}

/** A deferred program that was flushed. `seq` is the transaction's write sequence number after the program ran. */
interface Flushed {
  readonly deferred: Deferred;
  readonly seq: number;
}

/** A shared empty list that saves an allocation. It must never be modified. */
const NONE: readonly Deferred[] = [];

type Services = Pick<TxnServices, 'env' | 'router' | 'replicas' | 'contention'>;

export class DeferredPrograms {
  readonly #services: Services;
  #list = NONE;
  #flushed: Flushed[] | undefined;
  /** True during a flush, so that the programs' own reads and writes do not start another flush. */
  #isFlushing = false;

  constructor(services: Services) {
    this.#services = services;
  }

  get isEmpty(): boolean {
    return this.#list.length === 0;
  }

  /** The deferred programs in statement order. */
  get list(): readonly DeferredProgram[] {
    return this.#list;
  }

  /**
   * Returns whether a deferred program on this table (on any table, for `'any'`) must be flushed before the next
   * operation.
   */
  needsFlush(table: TableFence | 'any' | undefined): boolean {
    if (this.#list.length === 0 || this.#isFlushing || table === undefined) return false;
    return this.#list.some((each) => isOnTable(each, table));
  }

  /**
   * Returns which keys have a row, and calls `ask` for those without a deferred program. A key with a deferred program
   * counts as existing, because the transaction cannot commit otherwise.
   */
  haveRows(
    keys: readonly Key[],
    ask: (others: readonly Key[]) => MaybePromise<readonly boolean[]>,
  ): MaybePromise<readonly boolean[]> {
    const areKnown = keys.map((key) => this.#list.some((each) => each.key === key));
    if (!areKnown.includes(true)) return ask(keys);
    return thenMaybe(ask(keys.filter((_, i) => areKnown[i] === false)), (found) => {
      let next = 0;
      return areKnown.map((isKnown) => isKnown || found[next++] === true);
    });
  }

  mayAdd({ tableId }: TableFence): boolean {
    return this.#list.length < PROGRAMS_MAX && this.#services.contention.defersUpdates(tableId);
  }

  /**
   * Defers the program as write number `seq`. Returns false if its result cannot be predicted. `isKnown` identifies
   * rows that the transaction has already read or written, whose updates are never deferred.
   */
  tryAdd(program: DeferrableProgram, seq: number, isKnown: (row: Key) => boolean): boolean {
    const { router, replicas, env } = this.#services;
    const key = must(program.keys[0]);
    const { rangeId } = router.find(key);
    const value = isKnown(key) ? undefined : replicas.newestLocal(rangeId, key);
    if (value === undefined || !program.wouldChange(value)) return false;
    const bytes = program.encode(router.leaderOf(rangeId));
    if (bytes === undefined || bytes.length > PROGRAM_BYTES_MAX) return false;
    this.#list = [...this.#list, { key, seq, program, run: (txn) => program.run(txn), bytes }];
    env.counters.changesDeferred++;
    return true;
  }

  /** Reports whether the leader has run the programs. If it has not, it may have lacked one of their bodies. */
  noteSent(hasRun: boolean): void {
    for (const { program } of this.#list) program.noteBodyKnown?.(hasRun);
  }

  /**
   * Drops the programs that were deferred after write number `seq`. A program that was deferred before that point and
   * flushed after it becomes deferred again.
   */
  rollbackTo(seq: number): void {
    if (this.#list.length === 0 && this.#flushed === undefined) return;
    const undone = this.#flushed?.filter((each) => each.seq > seq) ?? [];
    this.#flushed = this.#flushed?.filter((each) => each.seq <= seq);
    const all = [...undone.map(({ deferred }) => deferred), ...this.#list];
    this.#list = all.filter((each) => each.seq <= seq).sort((a, b) => a.seq - b.seq);
  }

  /**
   * Runs the deferred programs of one table, or of all tables, as ordinary statements. If one fails, it and the later
   * ones stay deferred. Rethrows lock errors, and throws `conflict` if a program does not behave as predicted. `seq`
   * returns the sequence number of the transaction's newest write.
   */
  flush(txn: RowTxn, seq: () => number, table: TableFence | 'any' | undefined): MaybePromise<void> {
    if (!this.needsFlush(table)) return undefined;
    this.#isFlushing = true;
    const end = (): void => {
      this.#isFlushing = false;
    };
    try {
      const flushing = this.#flush(txn, seq, table);
      if (isPromise(flushing)) return flushing.finally(end);
    } catch (error) {
      end();
      throw error;
    }
    end();
    return undefined;
  }

  #flush(
    txn: RowTxn,
    seq: () => number,
    table: TableFence | 'any' | undefined,
  ): MaybePromise<void> {
    const next = this.#list.find((each) => isOnTable(each, table));
    if (next === undefined) return undefined;
    return thenMaybe(runFlushed(next.program, txn), (isDone) => {
      if (!isDone)
        throw new KvError(
          'conflict',
          'another transaction changed the row of a deferred statement',
        );
      this.#list = this.#list.filter((each) => each !== next);
      (this.#flushed ??= []).push({ deferred: next, seq: seq() });
      return this.#flush(txn, seq, table);
    });
  }
}

function isOnTable({ program }: Deferred, table: TableFence | 'any' | undefined): boolean {
  return table === 'any' || program.table.tableId === table?.tableId;
}

/** The statement has ended and cannot be planned again, so a change of the schema is a conflict. */
function runFlushed(program: DeferrableProgram, txn: RowTxn): MaybePromise<boolean> {
  const failed = (error: unknown): false => {
    if (error instanceof SchemaMismatch) return false;
    throw error;
  };
  try {
    const isDone = program.run(txn);
    return isPromise(isDone) ? isDone.catch(failed) : isDone;
  } catch (error) {
    return failed(error);
  }
}
