/**
 * What a transaction has left unchecked: constraints that are DEFERRED are looked at when it commits, or when SET
 * CONSTRAINTS says IMMEDIATE. Only what does not hold yet is kept, by the keys of rows: what becomes of them meanwhile
 * counts. Lists are never changed but at their end, so that a savepoint is a length.
 */
import type { Key } from '../../src/base/span.ts';
import type { ConstraintTiming } from '../catalog/descriptors.ts';
import type { Row } from '../types/datum.ts';
import type { GoneRow } from './referential-changes.ts';
import type { Firing } from './triggers/trigger-host.ts';
import { rowBytes } from '../types/datum-size.ts';

/** A constraint as far as its time is concerned. */
export interface TimedConstraint {
  readonly oid?: number | undefined;
  readonly timing?: ConstraintTiming | undefined;
}

/**
 * Rows of `table` whose foreign key leads nowhere; a row that is gone, of which it is not known who refers to it; or one
 * that has its key in common with others; or what a constraint trigger is to fire for.
 */
export type Unchecked = {
  readonly constraint: TimedConstraint;
  /** Whose constraint it is. */
  readonly table: number;
} & (
  | { readonly kind: 'key'; readonly row: Row }
  | { readonly kind: 'trigger'; readonly firing: Firing }
  | { readonly kind: 'reference'; readonly rowKeys: readonly Key[] }
  | { readonly kind: 'gone'; readonly referenced: number; readonly row: GoneRow }
);

/** What SET CONSTRAINTS has said, the last of it last. */
interface Setting {
  /** Undefined: all. */
  readonly constraints: ReadonlySet<number> | undefined;
  readonly isDeferred: boolean;
}

export interface DeferredMark {
  readonly unchecked: readonly Unchecked[];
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
  #unchecked: Unchecked[] = [];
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
    return this.#unchecked.some((each) => {
      return tableId === (each.kind === 'gone' ? each.referenced : each.table);
    });
  }

  /** Whether it is still to be seen if the row refers to anything. */
  isUnchecked(constraint: TimedConstraint, rowKey: Key): boolean {
    return this.#unchecked.some(
      (each) =>
        each.kind === 'reference' &&
        each.constraint.oid === constraint.oid &&
        each.rowKeys.includes(rowKey),
    );
  }

  add(unchecked: Unchecked): void {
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
  take(isCommitting: boolean): readonly Unchecked[] {
    const isDue = ({ constraint }: Unchecked): boolean =>
      isCommitting || !this.isDeferred(constraint);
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

function bytesOf(unchecked: Unchecked): number {
  switch (unchecked.kind) {
    case 'key':
      return entryBytes(unchecked.row);
    case 'trigger':
      return entryBytes(unchecked.firing.old, unchecked.firing.new);
    case 'gone':
      return entryBytes(unchecked.row.before, unchecked.row.after);
    case 'reference':
      return entryBytes(unchecked.rowKeys);
  }
}

function entryBytes(first: Row = [], second: Row = []): number {
  return ENTRY_BYTES + rowBytes(first) + rowBytes(second);
}
