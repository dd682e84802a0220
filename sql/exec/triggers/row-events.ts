/**
 * Turns the rows that one data-modifying statement writes to one table into queued events. PostgreSQL implements
 * constraints as triggers, and fires all triggers of a row in name order. To get the same order, each constraint here
 * is sorted by the name of its trigger in PostgreSQL.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { FencedKey } from '../../../base/kv/kv-txn.ts';
import { run } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { ordinalsIn, rowAt } from '../../catalog/partitions/inheritance-tree.ts';
import type { Row } from '../../types/datum.ts';
import type { KeyRecheck } from '../constraints/key-rechecks.ts';
import type { ReferentialActionHandler } from '../constraints/referential-actions.ts';
import type { ReferenceCheck } from '../constraints/referential-checks.ts';
import type { EventContext } from '../constraints/referential-work.ts';
import type { MovedRow, RowApprover, RowWatcher, UpdatedKeys } from '../tables/table-writer.ts';
import { AfterRowTrigger, ApprovingTriggers } from './row-triggers.ts';
import type { ChangeScope } from './statement-triggers.ts';
import type { RowEvent } from './trigger-host.ts';

/** A foreign key that references the written table or one of its partitioned ancestors. */
export interface IncomingKey {
  readonly referenced: TableDescriptor;
  /** Positions of the referenced columns in the rows of the written table. */
  readonly ordinals: readonly number[];
  readonly onDelete: ReferentialActionHandler;
  readonly onUpdate: ReferentialActionHandler;
}

/** The event handlers for the constraints of one table. All data-modifying parts of a statement share them. */
export interface TableConstraints {
  readonly incoming: readonly IncomingKey[];
  readonly outgoing: readonly ReferenceCheck[];
  readonly keys: readonly { readonly isPrimary: boolean; readonly recheck: KeyRecheck }[];
}

/** Queues the events of one trigger or constraint. */
interface Listener {
  readonly name: string;
  inserted?(row: Row, key: Key): void;
  updated?(before: Row, after: Row, keys: UpdatedKeys): void;
  removed?(row: Row, moved: MovedRow | undefined): void;
}

export class RowEvents implements RowWatcher {
  readonly approver: RowApprover | undefined;
  readonly #context: EventContext;
  readonly #scope: ChangeScope;
  readonly #table: TableDescriptor;
  readonly #incoming: readonly IncomingKey[];
  readonly #outgoing: readonly ReferenceCheck[];
  readonly #listeners: readonly Listener[];

  constructor(
    context: EventContext,
    scope: ChangeScope,
    table: TableDescriptor,
    constraints: TableConstraints,
  ) {
    this.#context = context;
    this.#scope = scope;
    this.#table = table;
    this.#incoming = constraints.incoming;
    this.#outgoing = constraints.outgoing;
    const before = table.triggers && new ApprovingTriggers(scope, table, 'before');
    this.approver = before?.isEmpty === false ? before : undefined;
    const listeners = constraintListeners(constraints);
    // Foreign keys alone are already in order.
    const isSorted = table.triggers === undefined && constraints.keys.length === 0;
    this.#listeners = isSorted
      ? listeners
      : [...listeners, ...this.#triggerListeners()].sort(byName);
  }

  get keepsRows(): boolean {
    return this.#scope.hasTransitions;
  }

  referencedKeys(rows: readonly Row[]): readonly FencedKey[] {
    const keys: FencedKey[] = [];
    for (let at = 0; at < rows.length; at++) {
      for (let i = 0; i < this.#outgoing.length; i++) {
        const key = (this.#outgoing[i] as ReferenceCheck).keyFor(rows[at] as Row);
        if (key !== undefined) keys.push(key);
      }
    }
    return keys;
  }

  inserted(row: Row, key: Key): void {
    const scope = this.#scope;
    const move = scope.move?.tableId === this.#table.id ? scope.move : undefined;
    scope.capture(this.#table, this.#capturedAs('insert', move), 'new', row);
    const listeners = this.#listeners;
    for (let i = 0; i < listeners.length; i++) (listeners[i] as Listener).inserted?.(row, key);
    this.#context.noteWritten(this.#table.id, key, row);
    scope.move = undefined;
    move?.complete();
  }

  updated(before: Row, after: Row, keys: UpdatedKeys): void {
    this.#scope.capture(this.#table, 'update', 'old', before);
    this.#scope.capture(this.#table, 'update', 'new', after);
    for (const listener of this.#listeners) listener.updated?.(before, after, keys);
    this.#context.noteWritten(this.#table.id, keys.after, after);
  }

  removed(row: Row, moved?: MovedRow): void {
    this.#scope.capture(this.#table, this.#capturedAs('delete', moved), 'old', row);
    for (const listener of this.#listeners) listener.removed?.(row, moved);
    this.#scope.move = moved && {
      tableId: moved.table.id,
      complete: () => this.#completeMove(row, moved),
    };
  }

  afterWrite(): MaybePromise<void> {
    const { queue } = this.#context;
    return queue.isSelectionDue ? run(queue.select()) : undefined;
  }

  /**
   * Returns the event under which transition tables record a row. A move to another partition counts as an update,
   * except in MERGE.
   */
  #capturedAs(event: RowEvent, move: object | undefined): RowEvent {
    return move === undefined || this.#scope.change.isMerge === true ? event : 'update';
  }

  /** A foreign key to a table that contains both partitions sees a moved row as an update. */
  #completeMove(before: Row, moved: MovedRow): void {
    for (const { referenced, ordinals, onUpdate } of this.#incoming) {
      if (!isBelow(moved.table, referenced)) continue;
      onUpdate.changed(ordinals, before, rowAt(moved.row, ordinalsIn(moved.table, this.#table)));
    }
  }

  #triggerListeners(): Listener[] {
    const [scope, table] = [this.#scope, this.#table];
    if (table.triggers === undefined) return [];
    const each = (event: RowEvent, listen: (name: string, handler: AfterRowTrigger) => Listener) =>
      scope.triggersOf(table, 'after', event, true).map((trigger): Listener => {
        const handler = new AfterRowTrigger(this.#context, table, trigger, event);
        return listen(trigger.name, handler);
      });
    return [
      ...each('insert', (name, handler) => ({
        name,
        inserted: (row) => handler.changed(scope.groupOf('insert'), undefined, row),
      })),
      ...each('update', (name, handler) => ({
        name,
        updated: (before, after) => handler.changed(scope.groupOf('update'), before, after),
      })),
      ...each('delete', (name, handler) => ({
        name,
        removed: (row) => handler.changed(scope.groupOf('delete'), row),
      })),
    ];
  }
}

/**
 * Creates the listeners for constraints, named like PostgreSQL's internal triggers. Those names end with an OID; here
 * the stable sort keeps the creation order instead.
 */
function constraintListeners({ incoming, outgoing, keys }: TableConstraints): readonly Listener[] {
  if (incoming.length + keys.length === 0) return outgoing;
  return [
    ...incoming.map(({ referenced, ordinals, onDelete, onUpdate }): Listener => ({
      name: 'RI_ConstraintTrigger_a_',
      updated: (before, after) => onUpdate.changed(ordinals, before, after),
      removed: (row, moved) => {
        if (moved === undefined || !isBelow(moved.table, referenced))
          onDelete.changed(ordinals, row);
      },
    })),
    ...outgoing,
    ...keys.map(({ isPrimary, recheck }): Listener => ({
      name: isPrimary ? 'PK_ConstraintTrigger_' : 'Unique_ConstraintTrigger_',
      inserted: (row) => recheck.inserted(row),
      updated: (before, after) => recheck.updated(before, after),
      removed: (row) => recheck.removed(row),
    })),
  ];
}

function isBelow({ family }: TableDescriptor, { id }: TableDescriptor): boolean {
  return family?.places?.some(({ parentId }) => parentId === id) === true;
}

function byName(a: Listener, b: Listener): number {
  return a.name === b.name ? 0 : Buffer.compare(Buffer.from(a.name), Buffer.from(b.name));
}
