/** The row triggers of one table in one statement: asked before a row is written, and told afterwards. */
import type { Key } from '../../../src/base/span.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerEvent } from '../../parser/ast-routine.ts';
import type { Row } from '../../types/datum.ts';
import type { MovedRow, RowApprover, RowWatcher } from '../table-writer.ts';
import type { Listeners, StatementTriggers } from './statement-triggers.ts';
import type { Firing } from './trigger-host.ts';

type RowEvent = Exclude<TriggerEvent, 'truncate'>;
type ByEvent = Readonly<Record<RowEvent, Listeners>>;

function byEvent(of: (event: RowEvent) => Listeners): ByEvent {
  return { insert: of('insert'), update: of('update'), delete: of('delete') };
}

/** BEFORE triggers, or those INSTEAD OF. Each is given what the one before has made of the row. */
export class ApprovingTriggers implements RowApprover {
  readonly #statement: StatementTriggers;
  readonly #listeners: ByEvent;

  constructor(
    statement: StatementTriggers,
    table: TableDescriptor,
    timing: 'before' | 'instead of',
  ) {
    this.#statement = statement;
    this.#listeners = byEvent((event) => statement.ofRows(table, timing, event));
  }

  get isEmpty(): boolean {
    return Object.values(this.#listeners).every(({ triggers }) => triggers.length === 0);
  }

  insert(row: Row): Steps<Row | undefined> {
    return this.#ask(this.#listeners.insert, { new: row });
  }

  update(_key: Key, before: Row, after: Row): Steps<Row | undefined> {
    return this.#ask(this.#listeners.update, { old: before, new: after });
  }

  *remove(_key: Key, before: Row): Steps<boolean> {
    return (yield* this.#ask(this.#listeners.delete, { old: before })) !== undefined;
  }

  *#ask(
    { table, event, triggers }: Listeners,
    rows: Pick<Firing, 'old' | 'new'>,
  ): Steps<Row | undefined> {
    const { host, reads } = this.#statement;
    let row = rows.new;
    for (const trigger of triggers) {
      const firing = { table, event, old: rows.old, new: row };
      if (trigger.when !== undefined && !(yield* host.holds(trigger, firing))) continue;
      const given = yield* host.fire(trigger, firing, reads);
      if (given === undefined) return undefined;
      if (row !== undefined) row = given;
    }
    return row ?? rows.old;
  }
}

/** Stands before the watcher of the table's foreign keys. */
export class TriggerWatcher implements RowWatcher {
  readonly approver: RowApprover | undefined;
  readonly #statement: StatementTriggers;
  readonly #after: ByEvent;
  readonly #next: RowWatcher;

  constructor(statement: StatementTriggers, table: TableDescriptor, next: RowWatcher) {
    const before = new ApprovingTriggers(statement, table, 'before');
    this.approver = before.isEmpty ? undefined : before;
    this.#statement = statement;
    this.#after = byEvent((event) => statement.ofRows(table, 'after', event));
    this.#next = next;
  }

  inserted(row: Row, key: Key): void {
    this.#next.inserted(row, key);
    this.#statement.add(this.#after.insert, undefined, row);
  }

  updated(before: Row, after: Row, keys: { readonly before: Key; readonly after: Key }): void {
    this.#next.updated(before, after, keys);
    this.#statement.add(this.#after.update, before, after);
  }

  removed(row: Row, moved?: MovedRow): void {
    this.#next.removed(row, moved);
    this.#statement.add(this.#after.delete, row, undefined);
    if (moved !== undefined) this.#statement.addMove(this.#after.update, row, moved);
  }

  rest(): Steps<void> {
    return this.#next.rest();
  }
}
