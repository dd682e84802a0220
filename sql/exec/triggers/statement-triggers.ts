/**
 * Statement triggers and transition tables. One statement may make several changes: its own, those in its WITH clause,
 * and referential actions. As in PostgreSQL, changes of the same kind to the same table share their statement triggers:
 *
 * - BEFORE triggers fire only for the first of the changes.
 * - Each change queues the AFTER triggers, and cancels those that an earlier change has queued.
 * - The changes share transition tables until a trigger has read them. The next change then starts a new group.
 */
import { must } from '../../../base/assert.ts';
import { type Steps, NO_STEPS } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { tablesOf, membersById } from '../../catalog/partitions/inheritance-tree.ts';
import { generatedFrom } from '../../catalog/tables/generated.ts';
import { TRIGGER_FUNCTIONS } from '../../functions/system/trigger-functions.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { recordOf } from '../../catalog/types/row-types.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { TriggerEvent, TriggerTiming } from '../../parser/ast/ast-routine.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { ReferentialPorts } from '../constraints/referential-ports.ts';
import type { EventHandler, EventQueue } from './event-queue.ts';
import { TransitionTable } from './transition-table.ts';
import type { Transition } from './trigger-host.ts';
import { ROW_WRITES } from '../scan-tally.ts';
import { requireFetched } from '../../types/unfetched-value.ts';

/** Describes one data-modifying operation: its target table and the kinds of events that it may cause. */
export interface TableChange {
  readonly table: TableDescriptor;
  readonly tree?: Member | undefined;
  readonly events: readonly TriggerEvent[];
  /** The names of the columns that the operation assigns. */
  readonly columns: readonly string[];
  readonly isMerge?: boolean;
}

/** Changes of the same kind to the same table, which share statement triggers and transition tables. */
interface ChangeGroup {
  readonly number: number;
  transition: Transition | undefined;
  /** Whether a trigger has read the transition tables. Later changes then start a new group. */
  isClosed: boolean;
  /** The number of changes in the group that have ended. Only the AFTER event of the last one fires. */
  endCount: number;
}

/** All `ChangeGroup`s of one statement. */
export class ChangeGroups {
  readonly #ports: ReferentialPorts;
  readonly #all: ChangeGroup[] = [];
  #latest: Map<string, ChangeGroup> | undefined;

  constructor(ports: ReferentialPorts) {
    this.#ports = ports;
  }

  /** Returns the open group for this table and event. If there is none, creates one and sets `isFirst`. */
  join(table: TableDescriptor, event: TriggerEvent): { group: ChangeGroup; isFirst: boolean } {
    const name = `${table.id} ${event}`;
    const known = this.#latest?.get(name);
    if (known?.isClosed === false) return { group: known, isFirst: false };
    const isKept = table.triggers?.some((t) => t.events.includes(event) && hasTransition(t));
    const transition =
      isKept === true
        ? { old: new TransitionTable(this.#ports), new: new TransitionTable(this.#ports) }
        : undefined;
    const group = { number: this.#all.length, transition, isClosed: false, endCount: 0 };
    this.#all.push(group);
    (this.#latest ??= new Map()).set(name, group);
    return { group, isFirst: true };
  }

  at(number: number): ChangeGroup {
    return must(this.#all[number]);
  }

  /**
   * Returns the transition tables for a trigger that is about to fire, and closes their group. Undefined if the trigger
   * declares none.
   */
  transitionFor(trigger: TriggerDescriptor, number: number): Transition | undefined {
    if (!hasTransition(trigger)) return undefined;
    const group = this.at(number);
    group.isClosed = true;
    return group.transition;
  }

  close(): void {
    this.#all.forEach(dropTransition);
  }
}

function dropTransition(group: ChangeGroup): void {
  group.transition?.old.close();
  group.transition?.new.close();
  group.transition = undefined;
}

function hasTransition({ oldTable, newTable }: TriggerDescriptor): boolean {
  return (oldTable ?? newTable) !== undefined;
}

/** The trigger state of one data-modifying operation. A referential action reuses its scope for each of its events. */
export class ChangeScope {
  readonly change: TableChange;
  readonly ports: ReferentialPorts;
  readonly groups: ChangeGroups;
  /** Set while a row is between its deletion from one partition and its insertion into another. */
  move: { readonly tableId: number; readonly complete: () => void } | undefined;
  /** The value of `Firing.settlesLater` for the BEFORE and INSTEAD OF row triggers. */
  settlesLater = false;
  readonly #queue: EventQueue;
  readonly #joined: Partial<Record<TriggerEvent, ChangeGroup>> = {};
  readonly #after: Partial<Record<TriggerEvent, AfterStatement>> = {};

  constructor(
    change: TableChange,
    ports: ReferentialPorts,
    queue: EventQueue,
    groups: ChangeGroups,
  ) {
    this.change = change;
    this.ports = ports;
    this.groups = groups;
    this.#queue = queue;
  }

  /** Fires the BEFORE STATEMENT triggers. */
  begin(): Steps<void> {
    return this.change.table.triggers === undefined ? NO_STEPS : this.#fireBefore();
  }

  *#fireBefore(): Steps<void> {
    const { table, events } = this.change;
    for (const event of events) {
      const { group, isFirst } = this.groups.join(table, event);
      this.#joined[event] = group;
      if (!isFirst) continue;
      for (const trigger of this.triggersOf(table, 'before', event, false)) {
        yield* this.fireForStatement(trigger, event, group.number);
      }
    }
  }

  /** Queues the AFTER STATEMENT triggers. */
  end(): void {
    const { table, events } = this.change;
    if (table.triggers === undefined) return;
    for (const event of events.toReversed()) {
      const group = must(this.#joined[event]);
      const after = (this.#after[event] ??= new AfterStatement(this, event));
      group.endCount++;
      if (after.triggers.length === 0 && group.transition === undefined) continue;
      this.#queue.add(after, [group.number, group.endCount]);
    }
  }

  *fireForStatement(trigger: TriggerDescriptor, event: TriggerEvent, group: number): Steps<void> {
    const { tables, reads } = this.ports;
    const { table } = this.change;
    const { triggers: host } = tables;
    if (trigger.when !== undefined && !(yield* host.evaluateWhen(trigger, { table, event })))
      return;
    const transition = this.groups.transitionFor(trigger, group);
    yield* host.fire(trigger, { table, event, transition }, reads);
  }

  /** Whether the rows written to a table must be reported, because it or the statement's target table has triggers. */
  watches({ triggers }: TableDescriptor): boolean {
    return (triggers ?? this.change.table.triggers) !== undefined;
  }

  /** Returns the matching enabled triggers of the target table or of a descendant, in name order. */
  triggersOf(
    table: TableDescriptor,
    timing: TriggerTiming,
    event: TriggerEvent,
    isForEachRow: boolean,
  ): readonly TriggerDescriptor[] {
    if (table.triggers === undefined) return [];
    const role = this.ports.tables.triggers.isReplica ? 'replica' : 'origin';
    return table.triggers.filter(
      (trigger) =>
        trigger.timing === timing &&
        trigger.isForEachRow === isForEachRow &&
        (trigger.firing === role || trigger.firing === 'always') &&
        isCausedBy(trigger, table, event, this.change),
    );
  }

  /** Returns the row triggers that can fire in the target table or in one descendant. */
  #rowTriggers(table: TableDescriptor, timing: TriggerTiming): readonly TriggerDescriptor[] {
    // A row that moves to another partition is deleted and inserted.
    const events = this.change.tree === undefined ? this.change.events : ROW_WRITES;
    return events.flatMap((event) => this.triggersOf(table, timing, event, true));
  }

  /** Implements `RowApprover.isPure`. */
  *hasOnlyPureTriggers(): Steps<boolean> {
    const { triggers } = this.ports.tables;
    for (const table of tablesOf(this.change)) {
      const own = [
        ...this.#rowTriggers(table, 'before'),
        ...this.#rowTriggers(table, 'instead of'),
      ];
      for (const trigger of own) if (!(yield* triggers.isPure(table, trigger))) return false;
    }
    return true;
  }

  /** Returns the number of the group whose transition tables receive the rows of `event`, or -1 if there is none. */
  groupOf(event: TriggerEvent): number {
    return this.#joined[event]?.number ?? -1;
  }

  get hasTransitions(): boolean {
    return Object.values(this.#joined).some(({ transition }) => transition !== undefined);
  }

  /** Adds a row of `table` to a transition table, converted to the column layout of the statement's target table. */
  capture(table: TableDescriptor, event: TriggerEvent, side: keyof Transition, row: Row): void {
    const transition = this.#joined[event]?.transition;
    if (transition === undefined) return;
    requireFetched(row);
    const { table: root, tree } = this.change;
    const member = tree && membersById(tree).get(table.id);
    transition[side].add(recordOf(root, member ? rowOfRoot(root, member, row) : row));
  }
}

/**
 * Fires AFTER STATEMENT triggers. An event holds the group number, and the group's `endCount` when the event was
 * queued.
 */
class AfterStatement implements EventHandler {
  readonly triggers: readonly TriggerDescriptor[];
  readonly #scope: ChangeScope;
  readonly #event: TriggerEvent;

  constructor(scope: ChangeScope, event: TriggerEvent) {
    this.triggers = scope.triggersOf(scope.change.table, 'after', event, false);
    this.#scope = scope;
    this.#event = event;
  }

  *fire([number, endCount]: Row): Steps<void> {
    const group = this.#scope.groups.at(number as number);
    if (group.endCount !== endCount) return;
    for (const trigger of this.triggers) {
      yield* this.#scope.fireForStatement(trigger, this.#event, group.number);
    }
    // This was the last event of a closed group. Free its transition tables now, because a cascade may create any
    // number of groups.
    if (group.isClosed) dropTransition(group);
  }
}

export function hasDeleteTriggers({ triggers }: TableDescriptor): boolean {
  return triggers?.some(({ events }) => events.includes('delete')) === true;
}

/**
 * Whether the change must be reported to the triggers of its target table. The column list of a statement trigger does
 * not count, because the changes of one statement share that trigger.
 */
export function concernsTriggers(change: TableChange): boolean {
  const { table, events } = change;
  if (table.triggers === undefined) return false;
  if (!isRewriteOn('ignore unrelated triggers')) return true;
  return table.triggers.some((trigger) =>
    events.some((event) =>
      trigger.isForEachRow
        ? isCausedBy(trigger, table, event, change)
        : trigger.events.includes(event),
    ),
  );
}

/** Whether the trigger listens to this event of the change. It may still be disabled. */
export function isCausedBy(
  { events, columns, routine, args }: TriggerDescriptor,
  table: TableDescriptor,
  event: TriggerEvent,
  change: TableChange,
): boolean {
  if (!events.includes(event)) return false;
  if (event !== 'update') return true;
  const isSet = (name: string): boolean => isAssigned(table, name, change);
  if (columns.length > 0 && !columns.some(isSet)) return false;
  const inputs = typeof routine === 'string' && TRIGGER_FUNCTIONS.get(routine)?.inputsOf?.(args);
  if (!inputs || inputs.length === 0) return true;
  // The function must run to report a missing column.
  return inputs.some((name) => isSet(name) || !table.columns.some((each) => each.name === name));
}

/**
 * Whether a column counts as assigned for an UPDATE OF trigger. A generated column does if one of its inputs is
 * assigned, if the table has a BEFORE UPDATE row trigger, and always in MERGE.
 */
function isAssigned(table: TableDescriptor, name: string, change: TableChange): boolean {
  const { columns: set, isMerge = false } = change;
  if (set.includes(name)) return true;
  const { columns, triggers = [] } = table;
  const column = columns.find((each) => each.name === name);
  if (column?.generatedSql === undefined) return false;
  return (
    isMerge ||
    triggers.some((t) => t.timing === 'before' && t.isForEachRow && t.events.includes('update')) ||
    columns.some((each) => set.includes(each.name) && generatedFrom(columns, each).includes(column))
  );
}

/** Converts a row of a member table to the column layout of the tree's root. */
export function rowOfRoot(root: TableDescriptor, { ordinals }: Member, own: Row): Datum[] {
  const row = new Array<Datum>(root.columns.length).fill(null);
  ordinals.forEach((ordinal, i) => {
    if (ordinal >= 0) row[ordinal] = own[i] ?? null;
  });
  return row;
}
