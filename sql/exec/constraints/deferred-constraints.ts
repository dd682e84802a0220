/**
 * A transaction's deferred constraint checks and trigger events. They fire at COMMIT, or when SET CONSTRAINTS makes
 * their constraint immediate. A check that passes at the end of its statement is not queued.
 *
 * The list spills to a scratch file beyond `work_mem`. It is append-only, so a savepoint only records its length.
 * Events that have fired stay in the list, because a rollback to a savepoint can make them pending again.
 */
import type { ConstraintTiming } from '../../catalog/descriptors.ts';
import { queryCanceled } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { StatementMemory } from '../node-memory.ts';
import type { ExecPorts } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';
import type { Firing, RowEvent } from '../triggers/trigger-host.ts';

/** The fields of a constraint that determine when it is checked. */
export interface TimedConstraint {
  readonly oid?: number | undefined;
  readonly timing?: ConstraintTiming | undefined;
  /** True if SET CONSTRAINTS does not apply to the constraint. */
  readonly isAlwaysDeferred?: boolean;
}

/** Identifies the handler of a deferred event by ids, because descriptors may change before the event fires. */
export type Deferral = {
  readonly constraint: TimedConstraint;
  /** The id of the table that has the constraint. */
  readonly table: number;
} & (
  | { readonly kind: 'key' }
  | { readonly kind: 'reference' }
  | { readonly kind: 'trigger'; readonly cause: RowEvent; readonly runsAs: Firing['runsAs'] }
  | { readonly kind: 'referrers'; readonly referenced: number; readonly cause: 'delete' | 'update' }
);

/** A group of events that have not fired yet and share a handler. */
interface PendingEvents {
  readonly deferral: Deferral;
  /** The list position of the group's first event. Each event of the group stores this number as its last value. */
  readonly first: number;
}

/** The groups of events that must fire now. `events` is the whole list, so it also contains events of other groups. */
export interface DueEvents {
  readonly groups: readonly PendingEvents[];
  readonly events: RowStore;
}

/** The effect of one SET CONSTRAINTS statement. Later settings override earlier ones. */
interface Setting {
  /** The OIDs of the named constraints, or undefined for ALL. */
  readonly constraints: ReadonlySet<number> | undefined;
  readonly isDeferred: boolean;
}

export interface DeferredMark {
  readonly pending: readonly PendingEvents[];
  readonly count: number;
  readonly settings: readonly Setting[];
}

/** Provides the memory and scratch space for the event list. It is called for the first event of a transaction. */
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

  isDeferred({ oid = 0, timing, isAlwaysDeferred }: TimedConstraint): boolean {
    if (isAlwaysDeferred === true) return true;
    if (timing === undefined) return false;
    const last = this.#settings.findLast(({ constraints }) => constraints?.has(oid) !== false);
    return last?.isDeferred ?? timing === 'deferred';
  }

  /**
   * Checks whether any pending event is for this table. A schema change of the table could then invalidate the event.
   */
  hasPendingEventsFor(tableId: number): boolean {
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
    return new RowStore(new MemoryBudget('list of deferred constraint checks', ports), ports);
  }

  set(constraints: ReadonlySet<number> | undefined, isDeferred: boolean): void {
    const before = constraints === undefined ? [] : this.#settings;
    this.#settings = [...before, { constraints, isDeferred }];
  }

  /**
   * Removes and returns the groups that are due: those whose constraint is no longer deferred, or all at COMMIT. The
   * groups that are always deferred come in a later call, so that no user's trigger runs while they hold their lock.
   */
  take(isCommitting: boolean): DueEvents | undefined {
    const isLast = ({ deferral }: PendingEvents): boolean =>
      deferral.constraint.isAlwaysDeferred === true;
    const hasOnlyLast = this.#pending.every(isLast);
    const isDue = (group: PendingEvents): boolean =>
      isCommitting ? hasOnlyLast || !isLast(group) : !this.isDeferred(group.deferral.constraint);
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

  /** Frees the list when the transaction ends. */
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
  if (a.kind === 'trigger' && b.kind === 'trigger' && a.runsAs !== b.runsAs) return false;
  return a.kind === b.kind && a.table === b.table && causeOf(a) === causeOf(b);
}

function causeOf(deferral: Deferral): RowEvent | undefined {
  return 'cause' in deferral ? deferral.cause : undefined;
}
