/**
 * The referenced side of a foreign key: runs the ON DELETE or ON UPDATE action when a referenced row is deleted or its
 * key changes.
 *
 * Each event is one statement on the referencing table, as in PostgreSQL. It runs as the owner of that table and fires
 * its triggers, even if it finds no row. Without triggers, later events skip that setup (`#act`).
 *
 * The search for referencing rows joins the read set. So if one transaction removes a row while another adds a
 * reference to it, only one of them commits. The key's constraint lock makes the later one wait (TXN-18).
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type { ReferentialAction, TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { isIdentical } from '../../types/identity.ts';
import type { Deferral } from './deferred-constraints.ts';
import { evaluating } from '../evaluation-wait.ts';
import { InheritanceWriter } from '../tables/inheritance-writer.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { EventContext } from './referential-work.ts';
import { type Referrer, Referrers } from './referrers.ts';
import { RowStore } from '../spill/row-store.ts';
import type { RowWriter, WriterPorts } from '../tables/table-writer.ts';
import { TableWriter, emptyRow } from '../tables/table-writer.ts';
import type { EventHandler } from '../triggers/event-queue.ts';
import { RowChanger } from '../triggers/row-changer.ts';
import type { ChangeScope } from '../triggers/statement-triggers.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { hasDeleteTriggers, rowOfRoot } from '../triggers/statement-triggers.ts';
import { checkNotRefused } from '../tables/refused-writes.ts';
import { hasParentLock } from '../../catalog/partitions/partition-groups.ts';
import { UpcomingKeys, claimOfUpdate } from '../tables/upcoming-keys.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The most removed keys that one request locks. */
const LOCKED_AT_ONCE = threshold('referential-actions.LOCKED_AT_ONCE', 200, 1);

/** The referencing table and the objects built for it, valid for one version of the schema. */
interface Target {
  readonly link: ForeignKeyLink;
  readonly tree: Member | undefined;
  readonly referrers: Referrers;
  /** Whether the action could fire a trigger of the table itself, as opposed to one of a partition. */
  readonly hasTriggers: boolean;
  scope?: ChangeScope;
  writer?: RowWriter;
}

/**
 * Runs the referential action of one foreign key. An event holds the old values of the referenced columns, followed by
 * the new values for an update.
 */
export class ReferentialActionHandler implements EventHandler {
  readonly deferral: Deferral | undefined;
  readonly link: ForeignKeyLink;
  readonly cause: 'delete' | 'update';
  readonly #context: EventContext;
  readonly #action: ReferentialAction;
  #schemaEpoch: number;
  /** Undefined before the first event, and null if a trigger has dropped the foreign key. */
  #target: Target | null | undefined;
  /** The keys that the last request has locked. Undefined once the transaction takes no further locks. */
  #locked: ReadonlySet<Key> | undefined = new Set();

  constructor(context: EventContext, link: ForeignKeyLink, cause: 'delete' | 'update') {
    const { key, from, to } = link;
    this.#context = context;
    this.link = link;
    this.cause = cause;
    this.#action = cause === 'delete' ? key.onDelete : key.onUpdate;
    this.#schemaEpoch = context.ports.tables.triggers.schemaEpoch;
    this.deferral =
      this.#action === 'no action'
        ? { kind: 'referrers', constraint: key, table: from.id, referenced: to.id, cause }
        : undefined;
  }

  /**
   * Queues an event if a referenced key was deleted or changed. `ordinals` are the positions of the referenced columns
   * in the rows. A new key that is equal but not identical counts as a change.
   */
  changed(ordinals: readonly number[], before: Row, after?: Row): void {
    const values = ordinals.map((ordinal) => before[ordinal] ?? null);
    if (values.includes(null)) return;
    if (after !== undefined) {
      const next = ordinals.map((ordinal) => after[ordinal] ?? null);
      if (next.every((value, i) => isIdentical(value, values[i] ?? null))) return;
      values.push(...next);
    }
    this.#context.queue.add(this, values);
  }

  /** Reports a row that a referential action has written, so that the prefetched referencing rows stay up to date. */
  noteWritten(tableId: number, key: Key, row: Row): void {
    this.#target?.referrers.noteWritten(tableId, key, row);
  }

  close(): void {
    this.#target?.referrers.close();
  }

  get isRestricting(): boolean {
    return this.#action === 'no action' || this.#action === 'restrict';
  }

  *upcomingRows(count: number): Steps<readonly Row[]> {
    const rows: Row[] = [];
    yield* this.#context.queue.readAhead(
      this,
      (event) => rows.push(referencedRow(this.link, event, 0)) < count,
    );
    return rows;
  }

  *fire(event: Row): Steps<void> {
    const isCurrent = this.#context.ports.tables.triggers.schemaEpoch === this.#schemaEpoch;
    const target =
      isCurrent && this.#target !== undefined ? this.#target : yield* this.#newTarget(isCurrent);
    if (target === null) return;
    const before = referencedRow(target.link, event, 0);
    const key = target.link.keyOf(before);
    if (key === undefined) return;
    if (target.link.key.hasPeriod) return yield* this.#restrictPeriod(target, key, event);
    if (this.#locked?.has(key) === false) yield* this.#lockUpcoming(target.link);
    const prefetching = this.#context.prefetch.start(this.#context.queue.round);
    if (prefetching !== undefined) yield* prefetching;
    const action = this.#action;
    if (!this.isRestricting) yield* this.#act(target, key, event);
    // SET DEFAULT needs this check too, because the default may be the very key that was removed.
    if (action !== 'cascade' && action !== 'set null') yield* this.#restrict(target, key, before);
  }

  /** Takes the constraint locks of the keys that this event and the next ones have removed. */
  *#lockUpcoming(link: ForeignKeyLink): Steps<void> {
    const context = this.#context;
    const keys = new Set<Key>();
    yield* context.queue.readAhead(this, (event) => {
      const key = link.keyOf(referencedRow(link, event, 0));
      return key === undefined || keys.add(key).size < LOCKED_AT_ONCE.value;
    });
    const lock = context.constraintLock(this.deferral?.constraint, 'update');
    const isLocked = yield* wait(link.lockKeys(context.ports.txn, [...keys], lock));
    this.#locked = isLocked ? keys : undefined;
  }

  *#newTarget(isCurrent: boolean): Steps<Target | null> {
    const { ports, links, queue } = this.#context;
    this.close();
    this.#schemaEpoch = ports.tables.triggers.schemaEpoch;
    const { from, key } = this.link;
    const link = isCurrent ? this.link : yield* links.current(from.id, key.oid);
    if (link === undefined) return (this.#target = null);
    const tree = yield* links.treeOf(link.from);
    const referrers = new Referrers(this.#context, link.withoutPeriod, tree, (visit) =>
      queue.readAhead(this, (event) => visit(referencedRow(link.withoutPeriod, event, 0))),
    );
    const hasTriggers = this.#deletes
      ? hasDeleteTriggers(link.from)
      : link.from.triggers !== undefined;
    return (this.#target = { link, tree, referrers, hasTriggers });
  }

  /**
   * Throws 23503 if a row still references the removed key. Except with RESTRICT, it is no error if another row now has
   * that key.
   */
  *#restrict({ link, referrers }: Target, key: Key, before: Row): Steps<void> {
    const { txn, ctx, tables } = this.#context.ports;
    const acceptsReplacement = this.#action !== 'restrict';
    if (acceptsReplacement && (yield* link.haveRows(txn, [key]))[0] === true) return;
    const found = { isReferenced: false };
    yield* referrers.each(key, before, () => !(found.isReferenced = true), 1);
    if (!found.isReferenced) return;
    // A trigger may have inserted a row with the same key that is still buffered, so flush and check again.
    yield* tables.triggers.settle();
    if (acceptsReplacement && (yield* link.haveRows(txn, [key]))[0] === true) return;
    throw link.stillReferenced(before, ctx);
  }

  /** Throws 23503 if a row references a part of the removed period that no other row covers now. */
  *#restrictPeriod({ link, referrers }: Target, key: Key, event: Row): Steps<void> {
    const { txn, ctx, tables } = this.#context.ports;
    // A trigger may have inserted rows that are still buffered.
    yield* tables.triggers.settle();
    const periods = link.periodsAt(key);
    const gaps = yield* periods.gaps(txn, key);
    if (gaps.length === 0) return;
    const others = referencedRow(link.withoutPeriod, event, 0);
    const ordinal = must(link.fromOrdinals.at(-1));
    yield* referrers.each(must(link.withoutPeriod.keyOf(others)), others, ({ holder, row }) => {
      const period = (holder.member ? rowOfRoot(link.from, holder.member, row) : row)[ordinal];
      if (!periods.overlaps(period ?? null, gaps)) return true;
      throw link.stillReferenced(referencedRow(link, event, 0), ctx);
    });
  }

  /**
   * Runs CASCADE, SET NULL or SET DEFAULT. Once an earlier event has taken the table's locks and made its checks, only
   * a trigger could tell whether a deletion or an empty update has a statement of its own.
   */
  #act(target: Target, key: Key, event: Row): Steps<void> {
    const { scope, writer, tree, hasTriggers, referrers } = target;
    const isDirect = scope !== undefined && !hasTriggers && isRewriteOn('direct cascades');
    const rows = isDirect ? referrers.cached(key) : undefined;
    if (rows?.length === 0) return NO_STEPS;
    return rows !== undefined && writer !== undefined && tree === undefined && this.#deletes
      ? this.#removeAll(rows, writer)
      : this.#runStatement(target, key, event);
  }

  *#removeAll(rows: readonly Referrer[], writer: RowWriter): Steps<void> {
    const { yielder } = this.#context.queue;
    this.#context.countChanges(writer.table.id, 'delete', rows.length);
    for (const { key, row } of rows) {
      const removing = writer.remove(key, row);
      if (removing !== undefined) yield* wait(removing);
      if (yielder.isDue()) yield* yielder.yieldNow();
    }
  }

  /** All referencing rows are found before any trigger fires or any row is written. */
  *#runStatement(target: Target, key: Key, event: Row): Steps<void> {
    const { link, tree, referrers } = target;
    const { ports } = this.#context;
    if (hasParentLock(link.from))
      yield* wait(ports.txn.shareParents([storageIdOf(link.from)], ports.lock));
    yield* checkNotRefused(ports.txn, link.from, this.#deletes ? 'delete' : 'update');
    const host = ports.tables.triggers;
    const scope = (target.scope ??= this.#context.scopeOf({
      table: link.from,
      tree,
      events: [this.#deletes ? 'delete' : 'update'],
      columns: this.#assignedOrdinals(link).map((i) => must(link.from.columns[i]).name),
    }));
    const found = new RowStore(new MemoryBudget('referential action', ports), ports);
    const leave = yield* host.asOwnerOf(link.from);
    host.depth++;
    try {
      const since = host.writeCount;
      yield* referrers.each(key, referencedRow(link, event, 0), ({ holder, key: own, row }) => {
        found.add([own, ...(holder.member ? rowOfRoot(link.from, holder.member, row) : row)]);
        return true;
      });
      yield* scope.begin();
      if (found.count > 0) yield* this.#change(target, found, event, since);
      scope.end();
    } finally {
      found.close();
      host.depth--;
      leave();
    }
  }

  get #deletes(): boolean {
    return this.#action === 'cascade' && this.cause === 'delete';
  }

  #assignedOrdinals({ from, key, fromOrdinals }: ForeignKeyLink): readonly number[] {
    const ids = this.cause === 'delete' ? key.setColumnIds : undefined;
    return fromOrdinals.filter((ordinal) => ids?.includes(must(from.columns[ordinal]).id) ?? true);
  }

  /** Deletes or updates the referencing rows. Each row of `found` is a row key followed by the column values. */
  *#change(target: Target, found: RowStore, event: Row, since: number): Steps<void> {
    const { link, tree } = target;
    const { ports, queue } = this.#context;
    const writer = (target.writer ??= yield* this.#writerOf(target));
    if (tree === undefined)
      this.#context.countChanges(link.from.id, this.#deletes ? 'delete' : 'update', found.count);
    const changer = new RowChanger(writer, ports.txn, ports.tables.triggers, since);
    const isRedirected = this.#action === 'cascade' && !this.#deletes && found.count > 2;
    const newKeys = isRedirected ? this.#newKeysOf(target, found, event) : undefined;
    const mayLock =
      isRedirected && (writer.approver === undefined || (yield* writer.approver.isPure()));
    const upcoming = mayLock ? newKeys?.locks : undefined;
    for (let i = 0; i < found.count; i++) {
      const kept = found.peek(i) ?? (yield* found.get(i));
      const read = { key: kept[0] as Key, row: kept.slice(1) };
      if (this.#deletes) {
        const isApproved = !changer.hasHooks || (yield* changer.mayRemove(read));
        const removing = isApproved ? writer.remove(read.key, read.row) : undefined;
        if (removing !== undefined) yield* wait(removing);
      } else {
        if (newKeys !== undefined) yield* newKeys.before(i);
        const after = yield* changer.updated(read, yield* this.#assigned(link, read.row, event));
        if (after !== undefined) yield* writer.update(read.key, read.row, after, upcoming);
      }
      yield* queue.yielder.after(1);
    }
  }

  /**
   * Announces the unique keys that ON UPDATE CASCADE gives the rows. The prediction has no side effect: `redirected`
   * uses only built-in casts, and the constraints of domains are left to the writer.
   */
  #newKeysOf({ link, writer }: Target, found: RowStore, event: Row): UpcomingKeys {
    const { txn, lock, ctx } = this.#context.ports;
    const referenced = referencedRow(link, event, link.toOrdinals.length);
    return new UpcomingKeys(txn, {
      strength: lock.strength,
      rowCount: found.count,
      claimAt: (at) => {
        const [key, ...row] = found.peek(at) ?? [];
        if (key === undefined || writer === undefined) return undefined;
        return claimOfUpdate(
          writer,
          key as Key,
          row,
          writer.completed(link.redirected(row, referenced, ctx), row),
        );
      },
    });
  }

  /** Returns a referencing row with the new values that the action assigns. */
  *#assigned(link: ForeignKeyLink, row: Row, event: Row): Steps<Row> {
    const { tables, ctx } = this.#context.ports;
    if (this.#action === 'cascade') {
      return link.redirected(row, referencedRow(link, event, link.toOrdinals.length), ctx);
    }
    const after: Datum[] = [...row];
    for (const ordinal of this.#assignedOrdinals(link)) {
      const column = must(link.from.columns[ordinal]);
      after[ordinal] =
        this.#action === 'set null' ? null : yield* evaluating(() => tables.defaultOf(column, ctx));
    }
    return after;
  }

  *#writerOf({ link, tree, scope }: Target): Steps<RowWriter> {
    const context = this.#context;
    const { txn, lock, isInBlock, newRowId, ctx: format } = context.ports;
    const shape = { table: link.from, supplied: must(scope).change.columns };
    const shared = { txn, lock, format, isInBlock, shapes: { insert: shape, update: shape } };
    const writerOf = (table: TableDescriptor): Steps<TableWriter> =>
      this.#tableWriter(table, must(scope), shared);
    if (tree === undefined) return yield* writerOf(link.from);
    const count = context.countChanges.bind(context);
    return new InheritanceWriter(tree, {
      ...shared,
      scope: must(scope),
      checks: [],
      writerOf,
      newRowId,
      count,
    });
  }

  *#tableWriter(
    table: TableDescriptor,
    scope: ChangeScope,
    shared: Omit<WriterPorts, 'checks'>,
  ): Steps<TableWriter> {
    const { tables, ctx } = this.#context.ports;
    const watcher = yield* this.#context.watcherOf(scope, table);
    const checks = tables.checksOf(table, ctx);
    const { lockGuard, keyChanges, transientRows } = tables;
    return new TableWriter(table, {
      ...shared,
      checks,
      watcher,
      lockGuard,
      keyChanges,
      transientRows,
    });
  }
}

/**
 * Builds a row of the referenced table in which only the referenced columns are set, from the values at `offset` in
 * `event`.
 */
function referencedRow({ to, toOrdinals }: ForeignKeyLink, event: Row, offset: number): Row {
  const row = emptyRow(to);
  for (let i = 0; i < toOrdinals.length; i++)
    row[toOrdinals[i] as number] = event[offset + i] ?? null;
  return row;
}
