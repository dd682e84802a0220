/** Row triggers: BEFORE and INSTEAD OF triggers approve a row before it is written; AFTER triggers are queued. */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { Row } from '../../types/datum.ts';
import type { Deferral } from '../constraints/deferred-constraints.ts';
import type { EventContext } from '../constraints/referential-work.ts';
import type { RowApprover } from '../tables/table-writer.ts';
import type { EventHandler } from './event-queue.ts';
import type { ChangeScope } from './statement-triggers.ts';
import type { Firing, RowEvent, RowTriggerHost, Transition } from './trigger-host.ts';

/** Runs the BEFORE or INSTEAD OF row triggers of a table. Each trigger gets the row that the previous one returned. */
export class ApprovingTriggers implements RowApprover {
  readonly #scope: ChangeScope;
  readonly #table: TableDescriptor;
  readonly #triggers: Readonly<Record<RowEvent, readonly TriggerDescriptor[]>>;

  constructor(scope: ChangeScope, table: TableDescriptor, timing: 'before' | 'instead of') {
    this.#scope = scope;
    this.#table = table;
    this.#triggers = {
      insert: scope.triggersOf(table, timing, 'insert', true),
      update: scope.triggersOf(table, timing, 'update', true),
      delete: scope.triggersOf(table, timing, 'delete', true),
    };
  }

  get isEmpty(): boolean {
    const { insert, update, delete: remove } = this.#triggers;
    return insert.length + update.length + remove.length === 0;
  }

  isPure(): Steps<boolean> {
    return this.#scope.hasOnlyPureTriggers();
  }

  insert(row: Row): Steps<Row | undefined> {
    return this.#fireAll('insert', undefined, row);
  }

  update(_key: Key, before: Row, after: Row): Steps<Row | undefined> {
    return this.#fireAll('update', before, after);
  }

  *remove(_key: Key, before: Row): Steps<boolean> {
    return (yield* this.#fireAll('delete', before, undefined)) !== undefined;
  }

  #fireAll(event: RowEvent, old: Row | undefined, row: Row | undefined): Steps<Row | undefined> {
    const { ports, settlesLater } = this.#scope;
    const { tables, reads } = ports;
    const triggers = this.#triggers[event];
    const given =
      row && event === 'insert' && triggers.length > 0 ? hidingGenerated(this.#table, row) : row;
    return fireInOrder(
      tables.triggers,
      triggers,
      { table: this.#table, event, old, new: given, settlesLater },
      reads,
    );
  }
}

/** Fires BEFORE or INSTEAD OF row triggers. Returns the resulting row, or undefined if one of them skips it. */
export function* fireInOrder(
  host: RowTriggerHost,
  triggers: readonly TriggerDescriptor[],
  { table, event, old, new: first, settlesLater = false }: Firing,
  reads?: KvReads,
): Steps<Row | undefined> {
  let row = first;
  for (const trigger of triggers) {
    const firing = { table, event, old, new: row, settlesLater };
    if (trigger.when !== undefined && !(yield* host.evaluateWhen(trigger, firing))) continue;
    if (event === 'update' && row && typeof trigger.routine === 'number')
      firing.new = hidingGenerated(table, row);
    const given = yield* host.fire(trigger, firing, reads);
    if (given === undefined) return undefined;
    if (row !== undefined) row = given;
  }
  return row ?? old;
}

/** Sets the generated columns to NULL, because they are computed only after all BEFORE triggers have run. */
function hidingGenerated({ columns }: TableDescriptor, row: Row): Row {
  return row.map((value, i) => (columns[i]?.generatedSql === undefined ? value : null));
}

/**
 * Returns undefined unless the trigger is a constraint trigger. That of an extension always waits for the commit,
 * because it locks a row that all writers of its table need.
 */
export function deferralOf(
  { id: table, extensionOid }: TableDescriptor,
  { constraint }: TriggerDescriptor,
  cause: RowEvent,
  runsAs?: TableDescriptor,
): Deferral | undefined {
  if (constraint === undefined) return undefined;
  if (extensionOid === undefined) return { kind: 'trigger', constraint, table, cause, runsAs };
  const always = { ...constraint, isAlwaysDeferred: true };
  return { kind: 'trigger', constraint: always, table, cause, runsAs: undefined };
}

/**
 * Fires one AFTER row trigger. An event holds the number of the `ChangeGroup`, then the old row if any, then the new
 * row if any.
 */
export class AfterRowTrigger implements EventHandler {
  readonly deferral: Deferral | undefined;
  /**
   * Set if the trigger has a WHEN condition, which must be evaluated when the row is written and not when the trigger
   * fires.
   */
  readonly selectsAtOnce: boolean;
  readonly #context: EventContext;
  readonly #table: TableDescriptor;
  readonly #trigger: TriggerDescriptor;
  readonly #cause: RowEvent;
  readonly #runsAs: TableDescriptor | undefined;

  /** `runsAs` is given for the events of a deferral that has it. */
  constructor(
    context: EventContext,
    table: TableDescriptor,
    trigger: TriggerDescriptor,
    cause: RowEvent,
    runsAs?: TableDescriptor,
  ) {
    const host = context.ports.tables.triggers;
    const isImmediate =
      trigger.constraint === undefined || (host.firesAsOwner && table.extensionOid === undefined);
    this.deferral = isImmediate ? undefined : deferralOf(table, trigger, cause, host.actingFor);
    this.#runsAs = runsAs;
    this.selectsAtOnce = trigger.when !== undefined;
    this.#context = context;
    this.#table = table;
    this.#trigger = trigger;
    this.#cause = cause;
  }

  changed(group: number, old: Row = [], row: Row = []): void {
    this.#context.queue.add(this, [group, ...old, ...row]);
  }

  *select(events: readonly Row[]): Steps<readonly boolean[]> {
    if (this.#trigger.when === undefined) return events.map(() => true);
    const { ports, queue } = this.#context;
    const selected: boolean[] = [];
    for (const event of events) {
      selected.push(
        yield* ports.tables.triggers.evaluateWhen(this.#trigger, this.#firingOf(event)),
      );
      yield* queue.yielder.after(1);
    }
    return selected;
  }

  mustDefer(): Steps<boolean> {
    // An extension's trigger is SECURITY DEFINER, so the user at the commit does not matter to it.
    if (this.#table.extensionOid === undefined)
      this.#context.ports.tables.triggers.requireDeferralAllowed();
    return wait(true);
  }

  fire(event: Row): Steps<unknown> {
    const { ports, groups } = this.#context;
    const transition = groups.transitionFor(this.#trigger, event[0] as number);
    return ports.tables.triggers.fire(
      this.#trigger,
      this.#firingOf(event, transition),
      ports.reads,
    );
  }

  #firingOf(event: Row, transition?: Transition): Firing {
    const width = this.#table.columns.length;
    const start = this.#cause === 'update' ? width + 1 : 1;
    return {
      table: this.#table,
      event: this.#cause,
      old: this.#cause === 'insert' ? undefined : event.slice(1, width + 1),
      new: this.#cause === 'delete' ? undefined : event.slice(start, start + width),
      transition,
      settlesLater: true,
      runsAs: this.#runsAs,
    };
  }
}
