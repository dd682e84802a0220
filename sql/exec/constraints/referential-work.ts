/**
 * Coordinates the foreign keys, deferrable constraints and triggers of one statement.
 *
 * A table's writer reports each row to a watcher (triggers/row-events.ts). The watcher queues events
 * (triggers/event-queue.ts) for the handlers in referential-checks.ts, referential-actions.ts, key-rechecks.ts and
 * triggers/.
 */
import type { ReferentialPorts } from './referential-ports.ts';
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type { ConstraintLockOptions } from '../../../base/kv/kv-txn.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isCheckedAfterwards } from '../../catalog/tables/exclusion.ts';
import { isPartitioned, ordinalsIn, tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { ActionPrefetch } from './action-prefetch.ts';
import type { Deferral, DeferredConstraints, DueEvents } from './deferred-constraints.ts';
import { hasReferencedAncestor, referencedAncestors } from './partition-references.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import { KeyRecheck, currentIndex } from './key-rechecks.ts';
import { ReferentialActionHandler } from './referential-actions.ts';
import { ReferenceCheck } from './referential-checks.ts';
import { ReferentialLinks, areReferencesEnforced } from './referential-links.ts';
import { codecOf } from '../tables/table-codec.ts';
import type { RowWatcher } from '../tables/table-writer.ts';
import type { EventHandler } from '../triggers/event-queue.ts';
import { EventQueue } from '../triggers/event-queue.ts';
import type { IncomingKey, TableConstraints } from '../triggers/row-events.ts';
import { RowEvents } from '../triggers/row-events.ts';
import { AfterRowTrigger } from '../triggers/row-triggers.ts';
import type { TableChange } from '../triggers/statement-triggers.ts';
import { ChangeGroups, ChangeScope } from '../triggers/statement-triggers.ts';
import { isStatementError } from '../triggers/trigger-host.ts';
import { ROW_WRITES, type RowWrite } from '../scan-tally.ts';

/** The per-statement state that event handlers use. */
export type EventContext = Omit<ReferentialWork, 'finish' | 'fireDeferred'>;

/** Whether an insert into the table has to run constraint checks afterwards. */
export function checksNewRows(table: TableDescriptor): boolean {
  return table.foreignKeys.length > 0 || table.indexes.some(isCheckedAfterwards);
}

/** Whether changing a key of the table has to run constraint checks or referential actions afterwards. */
export function checksKeys(table: TableDescriptor): boolean {
  return checksNewRows(table) || table.referencedBy !== undefined || hasReferencedAncestor(table);
}

/** Whether any foreign key references the table, including one of its own or one to a partitioned ancestor. */
export function isReferredTo(table: TableDescriptor): boolean {
  const { id, foreignKeys, referencedBy } = table;
  for (let i = 0; i < foreignKeys.length; i++)
    if (foreignKeys[i]?.referencedTableId === id) return true;
  return referencedBy !== undefined || hasReferencedAncestor(table);
}

const NONE: readonly never[] = [];

const treesWithTriggers = new WeakMap<NonNullable<TableChange['tree']>, boolean>();

function hasAnyTrigger(change: TableChange): boolean {
  const { table, tree } = change;
  if (tree === undefined) return table.triggers !== undefined;
  const hasTrigger =
    treesWithTriggers.get(tree) ?? tablesOf(change).some(({ triggers }) => triggers !== undefined);
  treesWithTriggers.set(tree, hasTrigger);
  return hasTrigger;
}

function closeAction(action: ReferentialActionHandler): void {
  action.close();
}

function isOnExtensionTable({ link }: ReferentialActionHandler): boolean {
  return link.to.extensionOid !== undefined;
}

export class ReferentialWork {
  readonly ports: ReferentialPorts;
  readonly queue: EventQueue;
  readonly links: ReferentialLinks;
  readonly groups: ChangeGroups;
  readonly prefetch: ActionPrefetch;
  readonly #constraints = new Map<TableDescriptor, TableConstraints>();
  readonly #actions: ReferentialActionHandler[] = [];
  /** The number of rows that referential actions have written, by table id. */
  #counts: Map<number, Record<RowWrite, number>> | undefined;
  #mayRemoveRows: boolean;
  #hasTriggers = false;

  constructor(ports: ReferentialPorts) {
    this.ports = ports;
    this.queue = new EventQueue(ports);
    this.links = new ReferentialLinks(ports);
    this.groups = new ChangeGroups(ports);
    this.prefetch = new ActionPrefetch(ports, this.#actions);
    this.#mayRemoveRows = ports.hasSeveralChanges === true;
  }

  /** Whether the statement itself may delete or update rows. Statements in its triggers do not count. */
  get mayRemoveRows(): boolean {
    return this.#mayRemoveRows;
  }

  /** Whether any table that the statement has started to modify has triggers. */
  get hasTriggers(): boolean {
    return this.#hasTriggers;
  }

  scopeOf(change: TableChange): ChangeScope {
    this.#hasTriggers ||= hasAnyTrigger(change);
    this.#mayRemoveRows ||= change.events.some((event) => event !== 'insert');
    return new ChangeScope(change, this.ports, this.queue, this.groups);
  }

  /** Creates the watcher that queues events for the rows written to `table` within `scope`. */
  *watcherOf(scope: ChangeScope, table: TableDescriptor): Steps<RowWatcher> {
    return new RowEvents(this, scope, table, yield* this.constraintsOf(table));
  }

  /**
   * Returns the handlers for the table's constraints. Throws `SchemaMismatch` if the descriptor of a related table is
   * outdated.
   */
  *constraintsOf(table: TableDescriptor): Steps<TableConstraints> {
    const known = this.#constraints.get(table);
    if (known !== undefined) return known;
    const links = isPartitioned(table) ? NONE : yield* this.links.outgoing(table);
    const constraints = {
      incoming: isReferredTo(table) ? yield* this.#incomingKeys(table) : NONE,
      outgoing: this.#isEnforced(table) ? this.#checksOf(links) : NONE,
      keys: table.indexes.some(isCheckedAfterwards) ? this.#rechecksOf(table) : NONE,
    };
    this.#constraints.set(table, constraints);
    return constraints;
  }

  #checksOf(links: readonly ForeignKeyLink[]): ReferenceCheck[] {
    return links.map((link) => new ReferenceCheck(this, link));
  }

  #rechecksOf(table: TableDescriptor): TableConstraints['keys'] {
    return (isPartitioned(table) ? NONE : codecOf(table).indexes)
      .filter(({ index }) => isCheckedAfterwards(index))
      .map((codec) => ({
        isPrimary: codec.index.isPrimaryKey === true,
        recheck: new KeyRecheck(this, codec),
      }));
  }

  *#incomingKeys(table: TableDescriptor): Steps<IncomingKey[]> {
    const above = hasReferencedAncestor(table)
      ? yield* referencedAncestors(table, this.ports.tables)
      : [];
    const keys: IncomingKey[] = [];
    for (const referenced of [table, ...above]) {
      const links = yield* this.links.incoming(referenced, table);
      for (const link of this.#isEnforced(referenced) ? links : []) {
        const places = referenced === table ? undefined : ordinalsIn(table, referenced);
        keys.push({
          referenced,
          ordinals: link.toOrdinals.map((ordinal) => places?.[ordinal] ?? ordinal),
          onDelete: this.#actionOf(link, 'delete'),
          onUpdate: this.#actionOf(link, 'update'),
        });
      }
    }
    return keys;
  }

  /**
   * Returns the handler for a foreign key action. All partitions of the referenced table share one, and with it its
   * search cache.
   */
  #actionOf(link: ForeignKeyLink, cause: 'delete' | 'update'): ReferentialActionHandler {
    const known = this.#actions.find((each) => each.link === link && each.cause === cause);
    const handler = known ?? new ReferentialActionHandler(this, link, cause);
    if (known === undefined) this.#actions.push(handler);
    return handler;
  }

  constraintLock(
    constraint: Deferral['constraint'] | undefined,
    strength: ConstraintLockOptions['strength'],
  ): ConstraintLockOptions {
    const { lock, tables } = this.ports;
    const isDeferred = constraint?.timing !== undefined && tables.deferred.isDeferred(constraint);
    return { strength, timeoutMs: lock.timeoutMs, isDeferred };
  }

  #isEnforced(table: TableDescriptor): boolean {
    return areReferencesEnforced(table, this.ports.tables);
  }

  /**
   * Reports a row that a referential action has written to all action handlers, so that their caches stay up to date.
   */
  noteWritten(tableId: number, key: Key, row: Row): void {
    if (this.queue.isRunning) for (const each of this.#actions) each.noteWritten(tableId, key, row);
  }

  /**
   * Counts rows written by referential actions. They are reported to the session only at the end, so that until then
   * every write that the session knows of comes from a routine.
   */
  countChanges(tableId: number, kind: RowWrite, rows: number): void {
    this.#counts ??= new Map();
    const counts = this.#counts.get(tableId) ?? { insert: 0, update: 0, delete: 0 };
    counts[kind] += rows;
    this.#counts.set(tableId, counts);
  }

  /** Fires the queued events. */
  finish(): Steps<void> {
    const { deferred, triggers } = this.ports.tables;
    // Any role may reference `coord.leases`, so the triggers of those tables must not run as the user who deletes one.
    return this.#actions.some(isOnExtensionTable)
      ? triggers.asTableOwners(this.#run(deferred))
      : this.#run(deferred);
  }

  *#run(deferred: DeferredConstraints | undefined): Steps<void> {
    const { tables } = this.ports;
    try {
      yield* this.queue.run(deferred);
    } catch (error) {
      // If rows that earlier triggers have buffered contain a duplicate key, that error came first and takes
      // precedence.
      if (isStatementError(error)) yield* tables.triggers.settle();
      throw error;
    } finally {
      this.#actions.forEach(closeAction);
      this.prefetch.close();
      this.groups.close();
    }
    if (this.queue.isRunning) yield* tables.triggers.settle();
    this.#counts?.forEach((counts, tableId) => {
      for (const kind of ROW_WRITES) tables.countChanges(tableId, kind, counts[kind]);
    });
  }

  /** Fires deferred events in their original order. */
  *fireDeferred({ groups, events }: DueEvents): Steps<void> {
    const handlers = new Map<Datum | undefined, EventHandler | undefined>();
    for (const { deferral, first } of groups) handlers.set(first, yield* this.#handlerOf(deferral));
    for (let at = must(groups[0]).first; at < events.count; at++) {
      const event = events.peek(at) ?? (yield* events.get(at));
      const handler = handlers.get(event.at(-1));
      if (handler instanceof ReferenceCheck) yield* handler.resume(event[0] as Key);
      else if (handler !== undefined) this.queue.add(handler, event.slice(0, -1));
      if (this.queue.isSelectionDue) yield* this.queue.select();
      yield* this.queue.yielder.after(1);
    }
    yield* this.#run(undefined);
  }

  /** Returns a handler for a deferred event, or undefined if its constraint or table has been dropped. */
  *#handlerOf(deferral: Deferral): Steps<EventHandler | undefined> {
    const { table: id, constraint } = deferral;
    if (deferral.kind === 'key') {
      const index = yield* currentIndex(this.ports.tables, id, constraint.oid);
      return index && new KeyRecheck(this, index);
    }
    if (deferral.kind === 'trigger') {
      const table = yield* this.ports.tables.byId(id);
      const trigger = table?.triggers?.find((each) => each.constraint?.oid === constraint.oid);
      if (table === undefined || trigger === undefined) return undefined;
      // WHEN was evaluated before the event was deferred.
      const { cause, runsAs } = deferral;
      return new AfterRowTrigger(this, table, { ...trigger, when: undefined }, cause, runsAs);
    }
    const link = yield* this.links.current(id, constraint.oid);
    if (link === undefined) return undefined;
    return deferral.kind === 'reference'
      ? new ReferenceCheck(this, link)
      : this.#actionOf(link, deferral.cause);
  }
}
