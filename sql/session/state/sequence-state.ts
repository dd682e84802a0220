/**
 * The sequence state of one session: the values allocated but not yet used by the running statement, and the results of
 * `currval` and `lastval`. A statement allocates one value per remaining row if it knows that count, and otherwise
 * doubles its total each time. Unused values are returned when it ends.
 */
import {
  EvaluationWait,
  evaluationRecord,
  firstResult,
  resolveOrSuspend,
  suspend,
} from '../../exec/evaluation-wait.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type { SequenceDescriptor, SequenceValue } from '../../catalog/descriptors.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { SequenceHooks } from '../../functions/session-hooks.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SequenceAllocator } from '../../sequences/sequence-allocator.ts';
import { SequenceChanged } from '../../sequences/sequence-numbers.ts';
import type { KnownSequence, TakenNumbers } from '../../sequences/sequence-numbers.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { ANY_TABLE, type SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { DrawOrder } from '../conflicts/draw-order.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { must } from '../../../base/assert.ts';
import { UnconfirmedNumbers } from './unconfirmed-numbers.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Resolves sequence names for the running statement. Fails with 42P01 for a missing relation, and 42809 for one that is
 * not a sequence.
 */
export interface SequenceNames {
  sequence(name: string): Steps<KnownSequence>;
  /** Fails with 42501 unless the user has at least one of the privileges in `letters` on the sequence. */
  requirePrivilege(
    sequence: SequenceDescriptor,
    letters: string,
    owner?: KnownSequence['owner'],
  ): void;
  /** Checks USAGE on the schema in a qualified sequence name. May throw `EvaluationWait`. */
  checkSchemaUsage(name: string): void;
  /** Restarts the statement if its privileges on the sequence came from an outdated cache (ACCESS-1). */
  confirmRights(sequence: KnownSequence): Steps<void>;
  /** Invalidates the cached descriptor of a sequence. */
  forget(id: number): void;
  /** Returns undefined if the sequence has been dropped. */
  sequenceById(id: number): Steps<SequenceDescriptor | undefined>;
  /**
   * In a read-only block, returns the value at its snapshot if the sequence has been restarted or replaced since. A dump
   * would otherwise restore a sequence that repeats the keys of its rows.
   */
  valueBeforeRestart(sequence: SequenceDescriptor): Steps<SequenceValue | undefined>;
  serialSequence(table: string, column: string): Steps<string | null>;
}

/** The results of `currval` and `lastval` at some point. */
export interface SequenceMark {
  readonly current: Map<number, bigint>;
  readonly lastId: number | undefined;
}

/** What a statement does with rows. An `insert` reads nothing if its transaction presumes its checks (TXN-34). */
type RowUse = 'query' | 'insert' | 'change';

interface Pool {
  sequence: KnownSequence;
  taken: TakenNumbers | undefined;
  /** Index in `taken` of the next value to use. */
  next: number;
  /** Total number of values allocated by this statement. */
  takenCount: number;
  /** The transaction's snapshot when `taken` arrived. */
  snapshotTs: Timestamp | undefined;
}

const TAKE_MAX = threshold('sequence-state.TAKE_MAX', 1024, 1);
/** Maximum number of times that one operation looks up a sequence again after finding it changed. */
const LOOKUPS_MAX = 100;

interface DrawingSession {
  readonly signal: AbortSignal;
  readonly maySkipWaits: boolean;
  readonly shared: { readonly kv: Pick<KvClient, 'now'> };
  readonly block:
    | {
        hasReadSession: boolean;
        readonly hasSavepoints: boolean;
        readonly drawOrder: DrawOrder;
        readonly txn: Pick<
          SessionTxn,
          | 'presumptions'
          | 'hasSeveralRanges'
          | 'snapshotTs'
          | 'takeSnapshot'
          | 'hasWrites'
          | 'lockCount'
        >;
      }
    | undefined;
  /** Gives a replayed statement the values that it drew before. */
  readonly recorder: { drawOrdered<T>(source: string, fresh: () => T): T; noteOrdered(): void };
  allocatorOf(sequence: SequenceDescriptor): SequenceAllocator;
}

export class SequenceState implements SequenceHooks {
  readonly unconfirmed = new UnconfirmedNumbers(() => this.discard());
  readonly #ctx: DrawingSession;
  /** The value of `currval` by sequence id: the last value that this session received or set. */
  #current = new Map<number, bigint>();
  /** The mark of the present state, if one was taken. `#current` must then be copied before it is changed. */
  #mark: SequenceMark | undefined;
  /** Id of the sequence that `nextval` was last called for. */
  #lastId: number | undefined;
  #names: SequenceNames | undefined;
  #use: RowUse = 'query';
  /** The table of a new row whose numbers may be confirmed later. */
  #hiddenIn: number | undefined;
  readonly #pools = new Map<string, Pool>();
  readonly #rows = new Map<number, SequenceValue>();
  readonly #serials = new Map<string, string | null>();
  readonly #done = new Set<string>();
  /** Sequences without a pool that this statement has confirmed to exist, by id. */
  readonly #existing = new Map<number, SequenceDescriptor>();

  constructor(ctx: DrawingSession) {
    this.#ctx = ctx;
  }

  mark(): SequenceMark {
    return (this.#mark ??= { current: this.#current, lastId: this.#lastId });
  }

  rewind(mark: SequenceMark): void {
    [this.#current, this.#lastId, this.#mark] = [mark.current, mark.lastId, mark];
  }

  #currentToChange(): Map<number, bigint> {
    if (this.#mark !== undefined) this.#current = new Map(this.#current);
    this.#mark = undefined;
    return this.#current;
  }

  /** Starts a statement, discarding the previous statement's name lookups. */
  begin(names: SequenceNames, use: RowUse = 'query', hiddenIn?: number): void {
    this.#names = names;
    this.#use = use;
    this.#hiddenIn = hiddenIn;
    if (this.#pools.size > 0) this.#pools.clear();
    if (this.#rows.size > 0) this.#rows.clear();
    if (this.#serials.size > 0) this.#serials.clear();
    if (this.#done.size > 0) this.#done.clear();
    if (this.#existing.size > 0) this.#existing.clear();
  }

  /** True if the running statement has used a sequence. The caller must then call `end` when the statement finishes. */
  get isInUse(): boolean {
    return this.#pools.size > 0;
  }

  /** Gives the values that were allocated but not used back to their sequences. */
  end(): Steps<void> {
    let unused: Set<Pool> | undefined;
    for (const pool of this.#pools.values())
      if (pool.next < (pool.taken?.values.length ?? 0)) (unused ??= new Set()).add(pool);
    this.#pools.clear();
    this.#hiddenIn = undefined;
    return unused === undefined ? NO_STEPS : this.#giveBack(unused);
  }

  /** Calls `end` after a statement has failed with a `SqlError`. Returns `error`. */
  *endAfter(error: unknown): Steps<unknown> {
    if (this.isInUse && error instanceof SqlError) yield* this.end();
    return error;
  }

  *#giveBack(pools: ReadonlySet<Pool>): Steps<void> {
    for (const { sequence, taken, next } of pools) {
      const lastUsed = taken?.values[next - 1];
      if (taken === undefined || lastUsed === undefined) continue;
      try {
        yield* wait(
          this.#call(sequence, (allocator) => allocator.giveBack(sequence, taken, lastUsed)),
        );
      } catch (error) {
        // The sequence has changed or is unreachable. Values that are not returned only leave a gap.
        if (!(error instanceof SequenceChanged) && !(error instanceof KvError)) throw error;
      }
    }
  }

  discard(): void {
    this.#currentToChange().clear();
    this.#lastId = undefined;
  }

  nextval(name: string): bigint {
    const pool = this.#pool(name, 'Uw');
    const { id, version } = pool.sequence.descriptor;
    const record = evaluationRecord();
    const action = `nextval ${id}`;
    const known = record?.replay(action) as bigint | undefined;
    // An expression that is evaluated again after a wait gets the same value. `currval` is not updated, because a
    // routine called in between may have taken a later value.
    if (known !== undefined) return known;
    const next = (): bigint => this.#next(name, pool);
    // A replay must not reuse the numbers of a sequence that has been restarted or altered since.
    const source = `${action} ${version}`;
    const value = isBroken('TXN-21 nextval')
      ? next()
      : this.#ctx.recorder.drawOrdered(source, next);
    record?.add(action, value);
    this.#currentToChange().set(id, value);
    this.#lastId = id;
    return value;
  }

  #next(name: string, pool: Pool): bigint {
    // TXN-42: a lock has moved the snapshot if its previous holder has committed, perhaps with higher numbers.
    const isOutdated = pool.snapshotTs !== this.#ctx.block?.txn.snapshotTs;
    if (pool.taken?.values[pool.next] === undefined || isOutdated) {
      const take = (rows: number | undefined): Steps<void> => this.#take(name, pool, rows);
      // Another node's numbers nearly always need a wait, which is cheaper if its work has not started.
      if (this.#ctx.allocatorOf(pool.sequence.descriptor).isRemote(pool.sequence)) suspend(take);
      resolveOrSuspend(take);
    }
    return must(pool.taken?.values[pool.next++]);
  }

  currval(name: string): bigint {
    if (this.#ctx.block !== undefined) this.#ctx.block.hasReadSession = true;
    const { descriptor } = this.#pool(name, 'Ur').sequence;
    const value = this.#current.get(descriptor.id);
    this.#ctx.recorder.noteOrdered();
    // Keep the first result. If the expression is evaluated again after a wait, a later `nextval` in it may already
    // have changed the value.
    if (value !== undefined) return firstResult('currval', () => value);
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      `currval of sequence "${descriptor.name}" is not yet defined in this session`,
    );
  }

  lastval(): bigint {
    if (this.#ctx.block !== undefined) this.#ctx.block.hasReadSession = true;
    const id = this.#lastId;
    const value = id === undefined ? undefined : this.#current.get(id);
    if (id !== undefined && value !== undefined) {
      const sequence = this.#poolById(id)?.sequence.descriptor ?? this.#existing.get(id);
      if (sequence === undefined) throw new EvaluationWait(() => this.#findLast(id));
      this.#requireNames().requirePrivilege(sequence, 'Ur');
      this.#ctx.recorder.noteOrdered();
      return firstResult('lastval', () => value);
    }
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      'lastval is not yet defined in this session',
    );
  }

  setval(name: string, value: bigint, isCalled: boolean): bigint {
    const pool = this.#pool(name, 'w');
    const { id } = pool.sequence.descriptor;
    const record = evaluationRecord();
    const action = `setval ${id} ${value} ${isCalled}`;
    if (record?.replay(action) === undefined) {
      if (!this.#done.delete(action)) {
        throw new EvaluationWait(() => this.#set(name, pool, { value, isCalled, action }));
      }
      record?.add(action, value);
      if (isCalled) this.#currentToChange().set(id, value);
    }
    return value;
  }

  requireSchemaUsage(name: string): void {
    this.#requireNames().checkSchemaUsage(name);
  }

  row(name: string, letters?: string): SequenceValue {
    const { id } = this.#pool(name, letters).sequence.descriptor;
    const known = this.#rows.get(id);
    if (known !== undefined) return known;
    throw new EvaluationWait(() => this.#findRow(name));
  }

  serialSequence(table: string, column: string): string | null {
    const id = `${table}\0${column}`;
    const known = this.#serials.get(id);
    if (known !== undefined) return known;
    throw new EvaluationWait(() => this.#findSerial(table, column, id));
  }

  #pool(name: string, letters: string | undefined): Pool {
    const pool = this.#pools.get(name);
    if (pool !== undefined) {
      if (letters !== undefined)
        this.#requireNames().requirePrivilege(
          pool.sequence.descriptor,
          letters,
          pool.sequence.owner,
        );
      return pool;
    }
    resolveOrSuspend(() => this.#find(name));
    return this.#pool(name, letters);
  }

  *#find(name: string): Steps<void> {
    const sequence = yield* this.#requireNames().sequence(name);
    // Different names for the same sequence share one pool of values.
    const known = this.#poolById(sequence.descriptor.id);
    this.#pools.set(
      name,
      known ?? { sequence, taken: undefined, next: 0, takenCount: 0, snapshotTs: undefined },
    );
  }

  #poolById(id: number): Pool | undefined {
    for (const pool of this.#pools.values()) if (pool.sequence.descriptor.id === id) return pool;
    return undefined;
  }

  *#findLast(id: number): Steps<void> {
    const found = yield* this.#requireNames().sequenceById(id);
    if (found === undefined) this.#currentToChange().delete(id);
    else this.#existing.set(id, found);
  }

  #call<T>(
    { descriptor }: Pick<KnownSequence, 'descriptor'>,
    call: (allocator: SequenceAllocator) => T,
  ): T {
    const allocator = this.#ctx.allocatorOf(descriptor);
    return allocator.asWait(descriptor, this.#ctx.signal, call(allocator));
  }

  *#findRow(name: string): Steps<void> {
    const { sequence } = this.#pool(name, undefined);
    const { descriptor } = sequence;
    yield* this.#requireNames().confirmRights(sequence);
    const newest = yield* wait(
      this.#call({ descriptor }, (allocator) => allocator.read(descriptor)),
    );
    const older = yield* this.#requireNames().valueBeforeRestart(descriptor);
    this.#rows.set(descriptor.id, older ?? newest);
  }

  *#findSerial(table: string, column: string, id: string): Steps<void> {
    this.#serials.set(id, yield* this.#requireNames().serialSequence(table, column));
  }

  /**
   * Allocates more values. `rows` is the number of evaluations known to need one, including this one, or undefined if
   * unknown.
   */
  *#take(name: string, pool: Pool, rows: number | undefined): Steps<void> {
    if (pool.taken?.values[pool.next] !== undefined) {
      const outdated = { ...pool };
      [pool.taken, pool.takenCount] = [undefined, 0];
      yield* this.#giveBack(new Set([outdated]));
    }
    const count = Math.min(rows ?? Math.max(pool.takenCount, 1), TAKE_MAX.value);
    const { block, shared } = this.#ctx;
    const askedAt = shared.kv.now();
    const isRemote =
      block !== undefined &&
      this.#ctx.allocatorOf(pool.sequence.descriptor).isRemote(pool.sequence);
    const hasSnapshot = block?.txn.snapshotTs !== undefined;
    const opening = isRemote && !hasSnapshot ? this.#openAhead(block.txn) : undefined;
    const hiddenIn = this.#hiddenIn ?? (this.#isHiddenUntilCommit ? ANY_TABLE : undefined);
    const read = hiddenIn === undefined ? undefined : this.unconfirmed.readFor(hiddenIn);
    pool.taken = yield* this.#retryIfChanged(name, pool, () =>
      this.#call(pool.sequence, (allocator) => allocator.allocate(pool.sequence, count, read)),
    );
    if (opening !== undefined) yield* wait(opening);
    block?.drawOrder.noteSequence(pool.sequence.descriptor, askedAt, pool.taken.values);
    pool.snapshotTs = block?.txn.snapshotTs;
    pool.next = 0;
    pool.takenCount += pool.taken.values.length;
  }

  /** READ-3: the results of a lone statement stay on the node while it has a write or a lock. */
  get #isHiddenUntilCommit(): boolean {
    const { block, maySkipWaits } = this.#ctx;
    if (!maySkipWaits || block === undefined || block.hasSavepoints) return false;
    return block.txn.hasWrites || block.txn.lockCount > 0;
  }

  /**
   * Starts the gather or the snapshot that a write will need next, beside the request for its numbers. Errors are left
   * to the request that needs the snapshot.
   */
  #openAhead(txn: NonNullable<DrawingSession['block']>['txn']): Promise<unknown> | undefined {
    if (txn.presumptions !== undefined && this.#use === 'insert') txn.presumptions.gatherAhead();
    else if (this.#use !== 'query' && txn.hasSeveralRanges)
      return (async () => txn.takeSnapshot())().catch(ignoreKvError);
    return undefined;
  }

  *#set(
    name: string,
    pool: Pool,
    { value, isCalled, action }: { value: bigint; isCalled: boolean; action: string },
  ): Steps<void> {
    yield* this.#requireNames().confirmRights(pool.sequence);
    yield* this.#retryIfChanged(name, pool, () =>
      this.#call(pool.sequence, (allocator) => allocator.setValue(pool.sequence, value, isCalled)),
    );
    // Discard the values allocated before `setval`, which must not be used after it.
    pool.taken = undefined;
    pool.next = 0;
    this.#done.add(action);
  }

  /** Runs `work`. Whenever the sequence turns out to have changed, looks it up again and retries. */
  *#retryIfChanged<T>(name: string, pool: Pool, work: () => MaybePromise<T>): Steps<T> {
    for (let lookups = 0; ; lookups++) {
      try {
        return yield* wait(work());
      } catch (error) {
        if (!(error instanceof SequenceChanged) || lookups >= LOOKUPS_MAX) throw error;
        this.#requireNames().forget(error.id);
        pool.sequence = yield* this.#requireNames().sequence(name);
      }
    }
  }

  #requireNames(): SequenceNames {
    if (this.#names === undefined) throw new Error('no statement is running');
    return this.#names;
  }
}
