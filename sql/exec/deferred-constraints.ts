/**
 * The events that a transaction has deferred. They fire at COMMIT, or when SET CONSTRAINTS makes their constraint
 * immediate. A check that passes when its statement ends is not kept. The list only grows at its end, so a savepoint is
 * a length.
 */
import type { ConstraintTiming } from '../catalog/descriptors.ts';
import type { Row } from '../types/datum.ts';
import { rowBytes } from '../types/datum-size.ts';
import type { RowEvent } from './triggers/trigger-host.ts';

/** A constraint as far as its time is concerned. */
export interface TimedConstraint {
  readonly oid?: number | undefined;
  readonly timing?: ConstraintTiming | undefined;
}

/** Names the handler of a deferred event by ids, because descriptors may change before it fires. */
export type Deferral = {
  readonly constraint: TimedConstraint;
  /** The table that has the constraint. */
  readonly table: number;
} & (
  | { readonly kind: 'key' }
  | { readonly kind: 'reference' }
  | { readonly kind: 'trigger'; readonly cause: RowEvent }
  | { readonly kind: 'referrers'; readonly referenced: number; readonly cause: 'delete' | 'update' }
);

export interface DeferredEvent {
  readonly deferral: Deferral;
  readonly event: Row;
}

/** What SET CONSTRAINTS has said, the last of it last. */
interface Setting {
  /** Undefined: all. */
  readonly constraints: ReadonlySet<number> | undefined;
  readonly isDeferred: boolean;
}

export interface DeferredMark {
  readonly unchecked: readonly DeferredEvent[];
  readonly count: number;
  readonly bytes: number;
  readonly settings: readonly Setting[];
}

/** Where the session's memory is counted. */
interface Memory {
  take(bytes: number): boolean;
  mustTake(bytes: number, what: string): void;
  giveBack(bytes: number): void;
}

const ENTRY_BYTES = 64;

export class DeferredConstraints {
  readonly #memory: Memory;
  #bytes = 0;
  #unchecked: DeferredEvent[] = [];
  #settings: readonly Setting[] = [];

  constructor(memory: Memory) {
    this.#memory = memory;
  }

  get isEmpty(): boolean {
    return this.#unchecked.length === 0;
  }

  isDeferred({ oid = 0, timing }: TimedConstraint): boolean {
    if (timing === undefined) return false;
    const last = this.#settings.findLast(({ constraints }) => constraints?.has(oid) !== false);
    return last?.isDeferred ?? timing === 'deferred';
  }

  /** Whether a change of the table's schema would take away what is to be checked. */
  concerns(tableId: number): boolean {
    return this.#unchecked.some(({ deferral }) => {
      return tableId === (deferral.kind === 'referrers' ? deferral.referenced : deferral.table);
    });
  }

  add(unchecked: DeferredEvent): void {
    const bytes = bytesOf(unchecked);
    this.#memory.mustTake(bytes, 'a deferred check');
    this.#bytes += bytes;
    this.#unchecked.push(unchecked);
  }

  set(constraints: ReadonlySet<number> | undefined, isDeferred: boolean): void {
    const before = constraints === undefined ? [] : this.#settings;
    this.#settings = [...before, { constraints, isDeferred }];
  }

  /** Takes what is to be checked now: all of it, or that of constraints that are deferred no more. */
  take(isCommitting: boolean): readonly DeferredEvent[] {
    const isDue = ({ deferral }: DeferredEvent): boolean =>
      isCommitting || !this.isDeferred(deferral.constraint);
    const due = this.#unchecked.filter(isDue);
    if (due.length > 0) this.#unchecked = this.#unchecked.filter((each) => !isDue(each));
    this.#resize(due.reduce((bytes, each) => bytes - bytesOf(each), this.#bytes));
    return due;
  }

  mark(): DeferredMark {
    const { length: count } = this.#unchecked;
    return { unchecked: this.#unchecked, count, bytes: this.#bytes, settings: this.#settings };
  }

  rollbackTo({ unchecked, count, bytes, settings }: DeferredMark): void {
    this.#unchecked = unchecked.slice(0, count);
    this.#settings = settings;
    this.#resize(bytes);
  }

  /** The transaction has ended. */
  clear(): void {
    this.#unchecked = [];
    this.#resize(0);
  }

  /** Never fails: checks that a rollback brings back stay uncounted if there is no room for them. */
  #resize(bytes: number): void {
    const more = Math.max(0, bytes) - this.#bytes;
    if (more < 0) this.#memory.giveBack(-more);
    if (more < 0 || this.#memory.take(more)) this.#bytes += more;
  }
}

function bytesOf({ event }: DeferredEvent): number {
  return ENTRY_BYTES + rowBytes(event);
}
