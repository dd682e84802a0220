/**
 * The events that a transaction has deferred. They fire at COMMIT, or when SET CONSTRAINTS makes their constraint
 * immediate. A check that passes when its statement ends is not kept.
 *
 * The list spills to a scratch file beyond `work_mem`. It only grows at its end, so a savepoint is a length. Events that
 * have fired stay in the list, because a rollback to a savepoint makes them pending again.
 */
import type { ConstraintTiming } from '../catalog/descriptors.ts';
import { queryCanceled } from '../errors/sql-error.ts';
import type { Row } from '../types/datum.ts';
import { MemoryBudget } from './memory-budget.ts';
import type { StatementMemory } from './node-memory.ts';
import type { ExecPorts } from './operator.ts';
import { RowStore } from './spill/row-store.ts';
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

/** The events that have not fired yet and have the same handler. */
interface PendingEvents {
  readonly deferral: Deferral;
  /** Position of the first one in the list. Each of them has this number as its last value. */
  readonly first: number;
}

/** Events that are to fire now. `events` has others between them. */
export interface DueEvents {
  readonly groups: readonly PendingEvents[];
  readonly events: RowStore;
}

/** What SET CONSTRAINTS has said, the last of it last. */
interface Setting {
  /** Undefined: all. */
  readonly constraints: ReadonlySet<number> | undefined;
  readonly isDeferred: boolean;
}

export interface DeferredMark {
  readonly pending: readonly PendingEvents[];
  readonly count: number;
  readonly settings: readonly Setting[];
}

/** Gives the list a share of the node's memory. It is called for the first event of a transaction. */
export type DeferredPorts = () => Pick<ExecPorts, 'workMemBytes' | 'scratch'> & {
  readonly memory: StatementMemory;
};

export class DeferredConstraints {
  readonly #ports: DeferredPorts;
  #events: RowStore | undefined;
  #memory: StatementMemory | undefined;
  #pending: readonly PendingEvents[] = [];
  #settings: readonly Setting[] = [];
  #hasEnded = false;

  constructor(ports: DeferredPorts) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0;
  }

  isDeferred({ oid = 0, timing }: TimedConstraint): boolean {
    if (timing === undefined) return false;
    const last = this.#settings.findLast(({ constraints }) => constraints?.has(oid) !== false);
    return last?.isDeferred ?? timing === 'deferred';
  }

  /** Whether a change of the table's schema would take away what is to be checked. */
  concerns(tableId: number): boolean {
    return this.#pending.some(({ deferral }) => {
      return tableId === (deferral.kind === 'referrers' ? deferral.referenced : deferral.table);
    });
  }

  add(deferral: Deferral, event: Row): void {
    // The session was closed while its statement was running.
    if (this.#hasEnded) throw queryCanceled();
    const events = (this.#events ??= this.#newList());
    let group = this.#pending.findLast((each) => isSame(each.deferral, deferral));
    if (group === undefined) {
      group = { deferral, first: events.count };
      this.#pending = [...this.#pending, group];
    }
    events.add([...event, group.first]);
  }

  #newList(): RowStore {
    const ports = this.#ports();
    this.#memory = ports.memory;
    return new RowStore(new MemoryBudget('list of deferred checks', ports), ports);
  }

  set(constraints: ReadonlySet<number> | undefined, isDeferred: boolean): void {
    const before = constraints === undefined ? [] : this.#settings;
    this.#settings = [...before, { constraints, isDeferred }];
  }

  /** Takes what is to be checked now: all of it, or that of constraints that are deferred no more. */
  take(isCommitting: boolean): DueEvents | undefined {
    const isDue = ({ deferral }: PendingEvents): boolean =>
      isCommitting || !this.isDeferred(deferral.constraint);
    const groups = this.#pending.filter(isDue);
    if (groups.length === 0 || this.#events === undefined) return undefined;
    this.#pending = this.#pending.filter((each) => !isDue(each));
    return { groups, events: this.#events };
  }

  mark(): DeferredMark {
    return { pending: this.#pending, count: this.#events?.count ?? 0, settings: this.#settings };
  }

  rollbackTo({ pending, count, settings }: DeferredMark): void {
    this.#events?.truncate(count);
    this.#pending = pending;
    this.#settings = settings;
  }

  /** The transaction has ended. */
  close(): void {
    this.#hasEnded = true;
    this.#pending = [];
    this.#events?.close();
    this.#memory?.end();
  }
}

function isSame(a: Deferral, b: Deferral): boolean {
  if (a.constraint.oid !== b.constraint.oid || a.constraint.timing !== b.constraint.timing)
    return false;
  return a.kind === b.kind && a.table === b.table && causeOf(a) === causeOf(b);
}

function causeOf(deferral: Deferral): RowEvent | undefined {
  return 'cause' in deferral ? deferral.cause : undefined;
}
