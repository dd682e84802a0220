/**
 * Deferred row programs (TXN-34). On a contended table, a single-row update is postponed and runs at the leader as part
 * of the commit, so that its row is not locked across client round trips.
 *
 * When the statement arrives, the gateway neither locks the row nor fetches it from the leader. It predicts the result
 * from its own replica: the row exists, it satisfies the conditions, and the program does not fail. The commit carries
 * the program to the leader, where it must behave as predicted. Otherwise it is run as an ordinary statement. A later
 * statement that accesses the same table first *flushes* the table's deferred programs, which runs them as ordinary
 * statements.
 *
 * A sealed block defers only an *increment*, which no concurrent increment can make fail. Its seal keeps out all other
 * writers of the row (TXN-63).
 *
 * Updates of uncontended tables are not deferred, because some applications rely on an UPDATE blocking other writers.
 * In a transaction that spans ranges, the range of the programs votes last (attempt.ts).
 *
 * Locking any other row also flushes, so locks are requested in statement order. Inserting a new row needs no flush,
 * because no other transaction waits for that row. The session flushes before it draws a value (TXN-42).
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { TableFence, KvMark } from '../../../base/kv/kv-txn.ts';
import type { DeferrableProgram, RowTxn } from '../../../base/kv/row-programs.ts';
import { must } from '../../../base/assert.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { spanContains } from '../../../base/span.ts';
import type { DeferredProgram, Write } from '../../protocol/requests.ts';
import type { Assumptions } from '../commit/assumptions.ts';
import type { Participants } from '../commit/participants.ts';
import type { Refusal } from '../commit/vote.ts';
import type { TxnContext } from '../txn.ts';
import type { ReadSet } from '../reads/read-set.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';
import type { TxnFences } from '../txn-fences.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Increment } from '../../protocol/seals.ts';

export type DeferringTxn = TxnContext<'env' | 'router' | 'replicas' | 'contention'> &
  RowTxn & {
    readonly footprint: {
      readonly reads: ReadSet;
      readonly writes: WriteBuffer;
      readonly fences: TxnFences;
      mark(): KvMark;
    };
  };

/**
 * Limits on the number of deferred programs per transaction, and on the size of each. They keep the commit request
 * small, and the leader's synchronous step short.
 */
const PROGRAMS_MAX = threshold('deferred-programs.PROGRAMS_MAX', 32, 1);
const PROGRAM_BYTES_MAX = threshold('deferred-programs.PROGRAM_BYTES_MAX', 4096, 100);

interface Deferred extends DeferredProgram {
  /** The program's sequence number among the transaction's writes. */
  readonly seq: number;
  readonly program: DeferrableProgram;
  /** Set in a sealed block, while the program cannot fail. Each new object needs a new seal. */
  increment: Increment | undefined;
}

/** A deferred program that was flushed. `seq` is the transaction's write sequence number after the program ran. */
interface Flushed {
  readonly deferred: Deferred;
  readonly seq: number;
}

/** A shared empty list that saves an allocation. It must never be modified. */
const NONE: readonly Deferred[] = [];

export class DeferredPrograms implements Assumptions {
  readonly #txn: DeferringTxn;
  #list = NONE;
  #flushed: Flushed[] | undefined;
  /** True during a flush, so that the programs' own reads and writes do not start another flush. */
  #isFlushing = false;

  constructor(txn: DeferringTxn) {
    this.#txn = txn;
  }

  get isEmpty(): boolean {
    return this.#list.length === 0;
  }

  /** The deferred programs in statement order. */
  get list(): readonly (DeferredProgram & Pick<Deferred, 'increment'>)[] {
    return this.#list;
  }

  /**
   * Returns whether a deferred program on this table (on any table, for `'any'`) must be flushed before the next
   * operation.
   */
  needsFlush(table: TableFence | 'any' | undefined): boolean {
    if (this.#list.length === 0 || this.#isFlushing || table === undefined) return false;
    for (const each of this.#list) if (isOnTable(each, table)) return true;
    return false;
  }

  /**
   * Returns which keys have a row, and calls `ask` for those without a deferred program. A key with a deferred program
   * counts as existing, because the transaction cannot commit otherwise.
   */
  haveRows(
    keys: readonly Key[],
    ask: (others: readonly Key[]) => MaybePromise<readonly boolean[]>,
  ): MaybePromise<readonly boolean[]> {
    if (this.#list.length === 0) return ask(keys);
    const areKnown = keys.map((key) => this.has(key));
    if (!areKnown.includes(true)) return ask(keys);
    return thenMaybe(ask(keys.filter((_, i) => areKnown[i] === false)), (found) => {
      let next = 0;
      return areKnown.map((isKnown) => isKnown || found[next++] === true);
    });
  }

  /** True if a program must be flushed before a seal. */
  get mayFail(): boolean {
    return this.#list.length > 0 && this.#list.some(({ increment }) => increment === undefined);
  }

  /** Tests an increment against a value that its leader has. This node's replica may have been behind. */
  checkIncrement({ key, value }: Write): void {
    const deferred = this.#list.find((each) => each.key === key);
    if (deferred === undefined) return;
    if (value === null || deferred.program.tryIncrement(value) === undefined)
      deferred.increment = undefined;
  }

  has(key: Key): boolean {
    return this.#list.some((each) => each.key === key);
  }

  mayAdd({ tableId }: TableFence): boolean {
    return (
      this.#list.length < PROGRAMS_MAX.value && this.#txn.services.contention.defersUpdates(tableId)
    );
  }

  /** Returns false if the program's result cannot be predicted, or the transaction has already used its row. */
  tryAdd(program: DeferrableProgram, isSealed: boolean): boolean {
    const { router, replicas, env } = this.#txn.services;
    const { reads, writes, fences } = this.#txn.footprint;
    const key = must(program.keys[0]);
    if (writes.get(key) !== undefined || reads.has(key) || this.has(key)) return false;
    const { rangeId } = router.find(key);
    const value = replicas.newestLocal(rangeId, key);
    if (value === undefined) return false;
    const after = isSealed ? program.tryIncrement(value) : undefined;
    if (isSealed ? after === undefined : !program.wouldChange(value)) return false;
    const increment = after && { key, before: value, after };
    const bytes = program.encode(router.leaderOf(rangeId));
    if (bytes === undefined || bytes.length > PROGRAM_BYTES_MAX.value) return false;
    if (fences.notePlanned(program.table, writes.seq)) reads.addTable(program.table.tableId);
    const seq = writes.takeSeq();
    this.#list = [
      ...this.#list,
      { key, seq, program, increment, run: (txn) => program.run(txn), bytes },
    ];
    env.counters.changesDeferred++;
    return true;
  }

  addTo(participants: Participants): void {
    for (let i = 0; i < this.#list.length; i++) {
      const each = this.#list[i] as Deferred;
      participants.at(each.key).deferred.push(each);
    }
  }

  /** While the programs wait at their leader, another participant may start recovery, which aborts the attempt. */
  mayHaveCaused({ reason }: Refusal): boolean {
    return !this.isEmpty && (reason === 'program' || reason === 'aborted');
  }

  /** If the programs lie in several ranges, those at the end that share a range stay deferred. */
  async confirm(): Promise<void> {
    const { router, env } = this.#txn.services;
    const list = this.#list;
    const range = router.find(must(list.at(-1)).key);
    const first = list.slice(0, list.findLastIndex(({ key }) => !spanContains(range, key)) + 1);
    const isSplit = first.length > 0;
    if (!isSplit) {
      this.noteSent(false);
      env.counters.deferralsUndone++;
    }
    // The last statement cannot be restarted. After this mark, a change to what it read is reported as a conflict.
    this.#txn.footprint.mark();
    await this.#run(isSplit ? first : list);
  }

  /** Reports whether the leader has run the programs. If it has not, it may have lacked one of their bodies. */
  noteSent(hasRun: boolean): void {
    for (let i = 0; i < this.#list.length; i++) {
      const { program } = this.#list[i] as Deferred;
      program.noteBodyKnown?.(hasRun);
    }
  }

  /** A program that was deferred before the mark and flushed after it becomes deferred again. */
  rollbackTo({ writeSeq }: KvMark): void {
    if (this.#list.length === 0 && this.#flushed === undefined) return;
    const undone = this.#flushed?.filter(({ seq }) => seq > writeSeq) ?? [];
    this.#flushed = this.#flushed?.filter(({ seq }) => seq <= writeSeq);
    const all = [...undone.map(({ deferred }) => deferred), ...this.#list];
    this.#list = all.filter(({ seq }) => seq <= writeSeq).sort((a, b) => a.seq - b.seq);
  }

  /** Runs the deferred programs of one table, or of all tables, as ordinary statements. */
  flush(table: TableFence | 'any' | undefined): Promise<void> | undefined {
    if (!this.needsFlush(table)) return undefined;
    return this.#run(this.#list.filter((each) => isOnTable(each, table)));
  }

  /** If a program fails, it and the later ones stay deferred. Throws `conflict` if one does not behave as predicted. */
  async #run(programs: readonly Deferred[]): Promise<void> {
    this.#isFlushing = true;
    try {
      for (const next of programs) {
        // While it asks for the lock, its seal lets other writers pass. ROLLBACK TO can make it deferred again.
        next.increment &&= { ...next.increment };
        if (!(await next.program.run(this.#txn))) throw mispredicted();
        this.#list = this.#list.filter((each) => each !== next);
        (this.#flushed ??= []).push({ deferred: next, seq: this.#txn.footprint.writes.seq });
      }
    } catch (error) {
      // The statement has ended and cannot be planned again, so a change of the schema is a conflict.
      throw error instanceof SchemaMismatch
        ? this.#txn.footprint.reads.conflictAt(undefined)
        : error;
    } finally {
      this.#isFlushing = false;
    }
  }
}

function isOnTable({ program }: Deferred, table: TableFence | 'any' | undefined): boolean {
  return table === 'any' || program.table.tableId === table?.tableId;
}

function mispredicted(): KvError {
  return new KvError('conflict', 'another transaction changed the row of a deferred statement');
}
