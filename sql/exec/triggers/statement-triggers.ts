/**
 * The triggers that one statement fires, with the changes in its WITH and those that foreign keys make. BEFORE triggers
 * fire on the spot. AFTER triggers wait in one queue, in the order of their events, until all rows are written and foreign
 * keys have been served; those of deferred constraints go on to wait for the commit.
 */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/family-tree.ts';
import type { TriggerDescriptor } from '../../catalog/routines.ts';
import { recordOf } from '../../catalog/row-types.ts';
import type { TriggerEvent, TriggerTiming } from '../../parser/ast-routine.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { DeferredConstraints } from '../deferred-constraints.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { ExecPorts } from '../operator.ts';
import { Breather } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';
import type { Firing, Transition, TriggerHost } from './trigger-host.ts';
import type { MovedRow } from '../table-writer.ts';
import type { KvReads } from '../../../src/kv/kv-client.ts';

/** What a statement may do to the table that it names. */
export interface TableChange {
  readonly table: TableDescriptor;
  readonly tree?: Member | undefined;
  readonly events: readonly TriggerEvent[];
  /** The names of those that it sets. */
  readonly columns: readonly string[];
}

/** Row triggers of one table that fire for the same. */
export interface Listeners {
  readonly table: TableDescriptor;
  readonly event: TriggerEvent;
  readonly triggers: readonly TriggerDescriptor[];
}

/** One way in which a table that a statement names is changed. */
interface Begun extends Listeners {
  readonly transition: Transition | undefined;
  /** How many events of rows are before its own in the queue. */
  place: number;
}

export interface TriggerPorts extends ExecPorts {
  readonly host: TriggerHost;
  readonly deferred: () => DeferredConstraints;
  /** The tables as they were before the statement. */
  readonly reads?: KvReads | undefined;
}

export class StatementTriggers {
  readonly #ports: TriggerPorts;
  readonly #begun: Begun[] = [];
  /** By the id of a table that has rows: the last change that reaches it, and as what. */
  readonly #reached = new Map<number, { change: TableChange; member: Member | undefined }>();
  readonly #listeners: Listeners[] = [];
  readonly #numbers = new Map<Listeners, number>();
  /** Each event is the number of its listeners, the old row and the new one. */
  #queue: RowStore | undefined;
  #budget: MemoryBudget | undefined;

  constructor(ports: TriggerPorts) {
    this.#ports = ports;
  }

  get host(): TriggerHost {
    return this.#ports.host;
  }

  get reads(): KvReads | undefined {
    return this.#ports.reads;
  }

  /** Runs a change between its statement triggers. */
  *around<T>(change: TableChange, run: () => Steps<T>): Steps<T> {
    const { table, tree, events } = change;
    this.#reach(change, tree);
    if (table.triggers === undefined) return yield* run();
    const begun: Begun[] = [];
    for (const event of events) begun.push(yield* this.#begin(table, event));
    const result = yield* run();
    for (const each of begun.reverse()) {
      each.place = this.#queue?.count ?? 0;
      this.#begun.push(...this.#begun.splice(this.#begun.indexOf(each), 1));
    }
    return result;
  }

  #reach(change: TableChange, member: Member | undefined): void {
    this.#reached.set((member ?? change).table.id, { change, member });
    for (const child of member?.children ?? []) this.#reach(change, child);
  }

  /** Once for each table and event. */
  *#begin(table: TableDescriptor, event: TriggerEvent): Steps<Begun> {
    const known = this.#begunOf(table, event);
    if (known !== undefined) return known;
    const isKept = table.triggers?.some(({ events, oldTable, newTable }) => {
      return events.includes(event) && (oldTable ?? newTable) !== undefined;
    });
    const begun: Begun = {
      table,
      event,
      triggers: this.#firing(table, 'after', event, false),
      transition: isKept === true ? { old: [], new: [] } : undefined,
      place: 0,
    };
    this.#begun.push(begun);
    for (const trigger of this.#firing(table, 'before', event, false)) {
      yield* this.#fire(trigger, { table, event });
    }
    return begun;
  }

  #begunOf({ id }: TableDescriptor, event: TriggerEvent): Begun | undefined {
    return this.#begun.find((each) => each.table.id === id && each.event === event);
  }

  /** Whether it has to be told of the rows of a table. */
  watches({ id, triggers }: TableDescriptor): boolean {
    return (triggers ?? this.#reached.get(id)?.change.table.triggers) !== undefined;
  }

  ofRows(table: TableDescriptor, timing: TriggerTiming, event: TriggerEvent): Listeners {
    return { table, event, triggers: this.#firing(table, timing, event, true) };
  }

  #firing(
    table: TableDescriptor,
    timing: TriggerTiming,
    event: TriggerEvent,
    isForEachRow: boolean,
  ): readonly TriggerDescriptor[] {
    const set = this.#reached.get(table.id)?.change.columns ?? [];
    const isSet = (name: string): boolean => set.includes(name) || mayChangeUnsaid(table, name);
    const isMeant = ({ columns }: TriggerDescriptor): boolean =>
      event !== 'update' || columns.length === 0 || columns.some(isSet);
    const role = this.#ports.host.isReplica ? 'replica' : 'origin';
    return (table.triggers ?? []).filter(
      (trigger) =>
        trigger.timing === timing &&
        trigger.isForEachRow === isForEachRow &&
        trigger.events.includes(event) &&
        (trigger.firing === role || trigger.firing === 'always') &&
        isMeant(trigger),
    );
  }

  /** A row has been written. `after`: those that are to hear of it. */
  add(after: Listeners, old: Row | undefined, row: Row | undefined): void {
    this.#keep(after, old, row);
    if (after.triggers.length === 0) return;
    let number = this.#numbers.get(after);
    if (number === undefined) this.#numbers.set(after, (number = this.#listeners.push(after) - 1));
    this.#queue ??= new RowStore(new MemoryBudget('triggers', this.#ports), this.#ports);
    this.#queue.add([number, ...(old ?? []), ...(row ?? [])]);
  }

  /** A row has left its partition: to the table that the statement names it has been updated. */
  addMove(from: Listeners, old: Row, { table, row }: MovedRow): void {
    this.#keep(from, old, undefined);
    this.#keep({ ...from, table }, undefined, row);
  }

  /** For the transition tables of the table that the statement names. */
  #keep({ table, event }: Listeners, old: Row | undefined, row: Row | undefined): void {
    const { change, member } = this.#reached.get(table.id) ?? {};
    const transition = change && this.#begunOf(change.table, event)?.transition;
    if (change === undefined || transition === undefined) return;
    const budget = (this.#budget ??= MemoryBudget.ofNode('transition tables', this.#ports));
    const keep = (rows: Datum[], own: Row): void => {
      budget.addRow(own);
      rows.push(recordOf(change.table, member ? rowOfRoot(change.table, member, own) : own));
    };
    if (old !== undefined) keep(transition.old, old);
    if (row !== undefined) keep(transition.new, row);
  }

  /** Fires what waits. */
  *finish(): Steps<void> {
    const queue = this.#queue;
    const breather = new Breather(this.#ports);
    let at = 0;
    for (const { table, event, triggers, transition, place } of this.#begun) {
      for (; at < place; at++) yield* this.#fireQueued(at, breather);
      for (const trigger of triggers) yield* this.#fire(trigger, { table, event, transition });
    }
    for (; at < (queue?.count ?? 0); at++) yield* this.#fireQueued(at, breather);
    if (queue !== undefined) yield* this.#ports.host.settle();
    queue?.close();
    this.#budget?.reset();
  }

  *#fireQueued(at: number, breather: Breather): Steps<void> {
    const kept = yield* must(this.#queue).get(at);
    const { table, event, triggers } = must(this.#listeners[kept[0] as number]);
    const width = table.columns.length;
    const firing: Firing = {
      table,
      event,
      old: event === 'insert' ? undefined : kept.slice(1, width + 1),
      new: event === 'delete' ? undefined : kept.slice(kept.length - width),
      transition: this.#begunOf(table, event)?.transition,
      isQueued: true,
    };
    for (const trigger of triggers) yield* this.#fire(trigger, firing);
    yield* breather.after(1);
  }

  *#fire(trigger: TriggerDescriptor, firing: Firing): Steps<void> {
    const { host, deferred, reads } = this.#ports;
    if (trigger.when !== undefined && !(yield* host.holds(trigger, firing))) return;
    const { constraint } = trigger;
    if (constraint === undefined || !deferred().isDeferred(constraint)) {
      yield* host.fire(trigger, firing, reads);
      return;
    }
    host.mustLetDefer();
    deferred().add({
      kind: 'trigger',
      constraint,
      table: firing.table.id,
      firing: { ...firing, isQueued: false },
    });
  }
}

/** A generated column, where a trigger may change what it is made of. */
function mayChangeUnsaid({ columns, triggers = [] }: TableDescriptor, name: string): boolean {
  const isGenerated = columns.find((each) => each.name === name)?.generatedSql !== undefined;
  const changesRows = ({ timing, isForEachRow, events }: TriggerDescriptor): boolean =>
    timing === 'before' && isForEachRow && events.includes('update');
  return isGenerated && triggers.some(changesRows);
}

/** A member's row as the root of its tree has it. */
export function rowOfRoot(root: TableDescriptor, { ordinals }: Member, own: Row): Datum[] {
  const row = new Array<Datum>(root.columns.length).fill(null);
  ordinals.forEach((ordinal, i) => {
    if (ordinal >= 0) row[ordinal] = own[i] ?? null;
  });
  return row;
}
