/**
 * The sequences of one session: the numbers it has taken and not yet used in the running statement, and what currval
 * and lastval answer. A statement takes as many numbers as it has rows before it, where it knows them, or else twice as
 * many each time; what is left over when it ends is given back.
 */
import { EvaluationWait, evaluationRecord, firstResult } from '../exec/evaluation-wait.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { SequenceHooks } from '../functions/eval-context.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { KnownSequence, SequenceAllocator, TakenNumbers } from './sequence-allocator.ts';
import { SequenceChanged } from './sequence-allocator.ts';

/** Resolves names for the running statement; throws 42P01, 42809. */
export interface SequenceNames {
  sequence(name: string): Steps<KnownSequence>;
  /** 42501 unless the user has one of the privileges on it. */
  mustHave(sequence: SequenceDescriptor, letters: string): void;
  /** May throw `EvaluationWait`. */
  mustUseSchema(name: string): void;
  /** What is known of a sequence is old. */
  forget(id: number): void;
  /** Undefined: it has been dropped. */
  sequenceById(id: number): Steps<SequenceDescriptor | undefined>;
  serialSequence(table: string, column: string): Steps<string | null>;
}

interface Pool {
  sequence: KnownSequence;
  taken: TakenNumbers | undefined;
  /** Of `taken`, to be used next. */
  next: number;
  /** By this statement. */
  takenCount: number;
}

const TAKE_MAX = 1024;
/** How often a sequence may turn out to have changed while one number is taken. */
const LOOKUPS_MAX = 100;

export class SequenceState implements SequenceHooks {
  readonly #allocatorOf: (sequence: SequenceDescriptor) => SequenceAllocator;
  /** By id: the last number that this session was given, or has set. */
  readonly #current = new Map<number, bigint>();
  /** The sequence that nextval was last called for. */
  #lastId: number | undefined;
  #names: SequenceNames | undefined;
  readonly #pools = new Map<string, Pool>();
  readonly #rows = new Map<number, SequenceValue>();
  readonly #serials = new Map<string, string | null>();
  readonly #done = new Set<string>();
  /** Sequences that were seen to exist in this statement. */
  readonly #there = new Map<number, SequenceDescriptor>();

  constructor(allocatorOf: (sequence: SequenceDescriptor) => SequenceAllocator) {
    this.#allocatorOf = allocatorOf;
  }

  /** A statement begins: its names are looked up afresh. */
  begin(names: SequenceNames): void {
    this.#names = names;
    if (this.#pools.size > 0) this.#pools.clear();
    if (this.#rows.size > 0) this.#rows.clear();
    if (this.#serials.size > 0) this.#serials.clear();
    if (this.#done.size > 0) this.#done.clear();
    if (this.#there.size > 0) this.#there.clear();
  }

  /** The running statement has taken numbers: `end` is to be called when it is over. */
  get isInUse(): boolean {
    return this.#pools.size > 0;
  }

  /** Gives back what was taken and not used. */
  *end(): Steps<void> {
    const pools = new Set(this.#pools.values());
    this.#pools.clear();
    for (const { sequence, taken, next } of pools) {
      const lastUsed = taken?.values[next - 1];
      if (taken === undefined || lastUsed === undefined || next >= taken.values.length) continue;
      try {
        yield* wait(this.#allocatorOf(sequence.descriptor).giveBack(sequence, taken, lastUsed));
      } catch (error) {
        // Changed, or out of reach: what is not given back is a gap, and nothing worse.
        if (!(error instanceof SequenceChanged) && !(error instanceof KvError)) throw error;
      }
    }
  }

  discard(): void {
    this.#current.clear();
    this.#lastId = undefined;
  }

  nextval(name: string): bigint {
    const pool = this.#pool(name, 'Uw');
    const { id } = pool.sequence.descriptor;
    const record = evaluationRecord();
    const action = `nextval ${id}`;
    const known = record?.replay(action) as bigint | undefined;
    // A replay leaves currval alone: a routine that was called in between may have taken a later number.
    if (known !== undefined) return known;
    const value = pool.taken?.values[pool.next];
    if (value === undefined) throw new EvaluationWait((rows) => this.#take(name, pool, rows));
    pool.next++;
    record?.add(action, value);
    this.#current.set(id, value);
    this.#lastId = id;
    return value;
  }

  currval(name: string): bigint {
    const { descriptor } = this.#pool(name, 'Ur').sequence;
    const value = this.#current.get(descriptor.id);
    // When the evaluation runs again, a `nextval` further on in it has already changed the value.
    if (value !== undefined) return firstResult('currval', () => value);
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      `currval of sequence "${descriptor.name}" is not yet defined in this session`,
    );
  }

  lastval(): bigint {
    const id = this.#lastId;
    const value = id === undefined ? undefined : this.#current.get(id);
    if (id !== undefined && value !== undefined) {
      const sequence = this.#there.get(id);
      if (sequence === undefined) throw new EvaluationWait(() => this.#findLast(id));
      this.#mustNames().mustHave(sequence, 'Ur');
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
      if (isCalled) this.#current.set(id, value);
    }
    return value;
  }

  mustUseSchema(name: string): void {
    this.#mustNames().mustUseSchema(name);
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
      if (letters !== undefined) this.#mustNames().mustHave(pool.sequence.descriptor, letters);
      return pool;
    }
    throw new EvaluationWait(() => this.#find(name));
  }

  *#find(name: string): Steps<void> {
    const sequence = yield* this.#mustNames().sequence(name);
    const { id } = sequence.descriptor;
    this.#there.set(id, sequence.descriptor);
    // Two names of one sequence share its numbers.
    const known = [...this.#pools.values()].find((pool) => pool.sequence.descriptor.id === id);
    this.#pools.set(name, known ?? { sequence, taken: undefined, next: 0, takenCount: 0 });
  }

  *#findLast(id: number): Steps<void> {
    const found = yield* this.#mustNames().sequenceById(id);
    if (found === undefined) this.#current.delete(id);
    else this.#there.set(id, found);
  }

  *#findRow(name: string): Steps<void> {
    const { descriptor } = this.#pool(name, undefined).sequence;
    this.#rows.set(descriptor.id, yield* wait(this.#allocatorOf(descriptor).read(descriptor)));
  }

  *#findSerial(table: string, column: string, id: string): Steps<void> {
    this.#serials.set(id, yield* this.#mustNames().serialSequence(table, column));
  }

  /** `rows`: how many evaluations like this one are sure to come, with this one; undefined: nobody knows. */
  *#take(name: string, pool: Pool, rows: number | undefined): Steps<void> {
    const count = Math.min(rows ?? Math.max(pool.takenCount, 1), TAKE_MAX);
    pool.taken = yield* this.#asItIs(name, pool, () =>
      this.#allocatorOf(pool.sequence.descriptor).allocate(pool.sequence, count),
    );
    pool.next = 0;
    pool.takenCount += pool.taken.values.length;
  }

  *#set(
    name: string,
    pool: Pool,
    { value, isCalled, action }: { value: bigint; isCalled: boolean; action: string },
  ): Steps<void> {
    yield* this.#asItIs(name, pool, () =>
      this.#allocatorOf(pool.sequence.descriptor).setValue(pool.sequence, value, isCalled),
    );
    // What was taken before is not to come after.
    pool.taken = undefined;
    pool.next = 0;
    this.#done.add(action);
  }

  /** Looks the sequence up again as often as it turns out to have changed. */
  *#asItIs<T>(name: string, pool: Pool, work: () => Promise<T>): Steps<T> {
    for (let lookups = 0; ; lookups++) {
      try {
        return yield* wait(work());
      } catch (error) {
        if (!(error instanceof SequenceChanged) || lookups >= LOOKUPS_MAX) throw error;
        this.#mustNames().forget(error.id);
        pool.sequence = yield* this.#mustNames().sequence(name);
      }
    }
  }

  #mustNames(): SequenceNames {
    if (this.#names === undefined) throw new Error('no statement is running');
    return this.#names;
  }
}
