/**
 * Writes rows through the parent of an inheritance or partition tree (tuple routing). Rows arrive in the parent's
 * column layout. Each is written by the ordinary writer of the table that it belongs to. A row whose partition key
 * changes is deleted from the old partition and inserted into the new one.
 *
 * The schema fence of a row's partition usually confirms the routing (RANGE-7). Otherwise, as for a row that has no
 * partition, the fence of each partitioned table on the way is read. The commit then fails if a partition was attached
 * or detached in the meantime. In a transaction block the writer takes a shared lock instead, which makes such a schema
 * change wait.
 */
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { type Key, hasPrefix } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { KvRow, LockOptions } from '../../../base/kv/kv-txn.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import {
  isPartitioned,
  membersById,
  membersOf,
  rowAt,
} from '../../catalog/partitions/inheritance-tree.ts';
import { SqlError, notSupported, viewViolation } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { RowShapes } from '../constraints/constraint-details.ts';
import { rowDetail } from '../constraints/constraint-details.ts';
import {
  checkPartitionConstraint,
  leafFor,
  memberAt,
  noPartition,
  noRowKey,
  partitionFor,
  satisfiesPartitionConstraint,
  decodeInParentLayout,
} from './partition-routes.ts';
import type { TableCodec } from './table-codec.ts';
import { codecOf } from './table-codec.ts';
import type {
  Arbiters,
  Placement,
  RowApprover,
  RowWriter,
  TableWriter,
  WriterPorts,
} from './table-writer.ts';
import { rowOfRoot } from '../triggers/statement-triggers.ts';
import { evaluating, evaluatingEach } from '../evaluation-wait.ts';
import { requireNotRefused } from '../../catalog/tables/replica-identity.ts';
import type { RowConflict } from './row-entries.ts';
import { presumeNewRows } from '../constraints/presumed-constraints.ts';
import {
  hasParentLock,
  isConfirmedByPartitions,
} from '../../catalog/partitions/partition-groups.ts';
import type { RowWrite } from '../scan-tally.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { prefetcherOf } from '../runahead.ts';
import type { ChangeScope } from '../triggers/statement-triggers.ts';
import { isStatementError } from '../triggers/trigger-host.ts';
import { uniqueKeysOf } from './row-entries.ts';
import { UpcomingKeys } from './upcoming-keys.ts';
import { fetchInto, fetchingOnDemand, slotsOf } from './unfetched-values.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A batch for at most this many partitions is checked in one after another, without prefetching. */
const FEW_PARTITIONS = threshold('inheritance-writer.FEW_PARTITIONS', 2, 0);

/** `checks` holds the WITH CHECK OPTION conditions of views, which are evaluated on rows in the parent's layout. */
export interface InheritanceWriterPorts extends Omit<WriterPorts, 'watcher' | 'written'> {
  readonly shapes: RowShapes;
  readonly scope: ChangeScope;
  writerOf(table: TableDescriptor): Steps<TableWriter>;
  newRowId(): bigint;
  /** Reports that `rows` rows of a table have been written. */
  count(tableId: number, kind: RowWrite, rows: number): void;
}

/** A row in the column layout of the member table that stores it, with the writer of that table. */
interface Routed {
  readonly member: Member;
  readonly writer: TableWriter;
  readonly row: Row;
}

/** The inserted rows that go to one member table. `places` holds the position of each in the whole batch. */
interface MemberBatch {
  readonly writer: TableWriter;
  readonly rows: Row[];
  readonly places: number[];
}

interface Failure {
  readonly place: number;
  readonly error: SqlError;
}

export class InheritanceWriter implements RowWriter {
  readonly table: TableDescriptor;
  readonly approver: RowApprover | undefined;
  failedRow = 0;
  readonly #tree: Member;
  readonly #ports: InheritanceWriterPorts;
  readonly #writers = new Map<Member, TableWriter>();
  /** The tables whose schema fence this writer has already read or locked. */
  readonly #fenced = new Set<Member>();
  /**
   * Rows returned by BEFORE UPDATE triggers, kept until they are written because they have columns that the parent
   * lacks.
   */
  readonly #approved = new Map<Key, Row>();
  /** Rows that have been deleted from their old partition but not yet inserted into the new one, by old key. */
  readonly #erased = new Map<Key, Routed>();
  /** The row that was last passed to `conflictOf`, for ON CONFLICT. */
  #proposed: (Routed & { readonly given: Row }) | undefined;
  /** The rows of the last insert or update. */
  #written: readonly Omit<Routed, 'member'>[] = [];
  /** The table of a recent deletion, whose further rows need neither routing nor another read. */
  #lastRemoved: Omit<Routed, 'row'> | undefined;

  constructor(tree: Member, ports: InheritanceWriterPorts) {
    this.table = tree.table;
    this.#tree = tree;
    this.#ports = ports;
    this.approver = mayChangeRows(tree) ? this.#approverOfMembers() : undefined;
  }

  /**
   * Returns an approver that runs the BEFORE triggers of the member table that stores the row, in that table's layout.
   */
  #approverOfMembers(): RowApprover {
    return {
      isPure: () => this.#ports.scope.hasOnlyPureTriggers(),
      insert: (row) => this.#approveInsert(row, 'insert'),
      update: (...asked) => this.#approveUpdate(...asked),
      remove: (key, before) => this.#approveRemoval(key, before),
      hasErased: (key) => this.#erased.has(key),
    };
  }

  *#approveInsert(given: Row, command: keyof RowShapes): Steps<Row | undefined> {
    const { member, writer, row } = yield* this.#placed(given, command);
    const approved = writer.approver ? yield* writer.approver.insert(row) : row;
    if (approved === undefined) return undefined;
    const own = writer.completed(approved);
    const made = rowOfRoot(this.table, member, own);
    if (leafFor(this.#tree, made) === member) return withHidden(this.table, made, given);
    const isOfParent = member.table.triggers?.some(({ parentOid }) => parentOid !== undefined);
    const { format, shapes } = this.#ports;
    if (isOfParent !== true) checkPartitionConstraint(member.table, own, format, shapes[command]);
    const message =
      'moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported';
    throw notSupported(message);
  }

  *#approveUpdate(
    key: Key,
    before: Row,
    after: Row,
    beforeErase: () => Steps<void>,
  ): Steps<Row | undefined> {
    const from = yield* this.#stored(key, before);
    const { member, writer, row } = from;
    const given = changed(member, row, after);
    const approved = writer.approver
      ? yield* writer.approver.update(key, row, given, beforeErase)
      : given;
    if (approved === undefined) return undefined;
    if (writer.approver && member.ordinals.includes(-1)) this.#approved.set(key, approved);
    const own = hasLocalGeneratedColumn(this.table, member)
      ? yield* this.#completedIn(from, approved)
      : approved;
    const made = withHidden(this.table, rowOfRoot(this.table, member, own), after);
    if ((yield* this.#stays(member, made)) || this.#proposed !== undefined) return made;
    yield* this.#fetchMoved(from, made);
    // A row that changes partition also fires DELETE and INSERT triggers. If only the insert is skipped, the row is
    // lost.
    requireNotRefused(member.table, 'update');
    if (!(yield* this.#approveRemoval(key, before))) return undefined;
    if (leafFor(this.#tree, made)?.table.triggers === undefined)
      return yield* this.#approveInsert(made, 'update');
    // The BEFORE INSERT triggers of the new partition must not find the row in the old one.
    yield* beforeErase();
    yield* wait(writer.erase(key, row));
    this.#erased.set(key, from);
    const moved = yield* this.#approveInsert(made, 'update');
    if (moved !== undefined) return moved;
    this.#erased.delete(key);
    this.#approved.delete(key);
    writer.reportRemoved(row);
    yield* wait(writer.afterWrite());
    this.#ports.count(member.table.id, 'delete', 1);
    return undefined;
  }

  #stays(member: Member, row: Row): Steps<boolean> {
    if (!isPartitioned(this.table)) return wait(true);
    return this.#computed(this.table, [row], () => leafFor(this.#tree, row) === member);
  }

  /** Computes the generated columns of a member's updated row. */
  #completedIn({ writer, row }: Routed, given: Row): Steps<Row> {
    return this.#computed(writer.table, [row, given], () => writer.completed(given, row));
  }

  #computed<T>({ columns }: TableDescriptor, rows: readonly Row[], compute: () => T): Steps<T> {
    return rows.some(hasUnfetched)
      ? fetchingOnDemand({ txn: this.#ports.txn, columns, rows }, compute)
      : wait(compute());
  }

  /** A large value cannot follow its row to another table. */
  *#fetchMoved({ writer, row }: Routed, after: Row): Steps<void> {
    const { txn } = this.#ports;
    if (hasUnfetched(row)) yield* fetchInto(txn, [row], slotsOf(writer.table.columns));
    if (hasUnfetched(after)) yield* fetchInto(txn, [after], slotsOf(this.table.columns));
  }

  *#approveRemoval(key: Key, before: Row): Steps<boolean> {
    const { writer, row } = yield* this.#stored(key, before);
    return writer.approver === undefined || (yield* writer.approver.remove(key, row));
  }

  completed(row: Row, before?: Row): Row {
    return codecOf(this.table).withGenerated(row, before);
  }

  codecAt(key: Key): TableCodec {
    return codecOf(memberAt(this.#tree, key).table);
  }

  placeOf(given: Row, arbiters?: Arbiters): Placement | undefined {
    const member = leafFor(this.#tree, given);
    if (member === undefined) return undefined;
    // No row of a partition may be locked before the tables above it (RANGE-8).
    const isDirect =
      member === this.#tree || member.table.family?.places?.[0]?.parentId === this.table.id;
    if (!isDirect && !this.#writers.has(member)) return undefined;
    const codec = codecOf(member.table);
    const row = codec.withGenerated(rowAt(given, member.ordinals));
    return { codec, row, arbiters: arbiters && this.#partitionIndexIds(arbiters, member) };
  }

  /** Routes the rows in advance, because that may take locks which must precede those of later rows. */
  *expect(rows: readonly Row[]): Steps<void> {
    if (prefetcherOf(this.#ports.txn) === undefined) return;
    const placed: Routed[] = [];
    try {
      for (const row of rows) placed.push(yield* this.#placed(row, 'insert'));
    } catch (error) {
      // The row fails again in its turn.
      if (!isStatementError(error)) throw error;
    }
    this.#prefetchReferenced(placed);
  }

  /** Each partition checks its own foreign keys, which would take a round trip for each. */
  #prefetchReferenced(rows: readonly Routed[]): void {
    const { txn } = this.#ports;
    if (this.#writers.size <= FEW_PARTITIONS.value || prefetcherOf(txn) === undefined) return;
    const keys = attempt(() => rows.flatMap(({ writer, row }) => writer.referencedKeys([row])));
    txn.prefetch(() => keys ?? []);
  }

  keyOf(row: Row): Key {
    const { member, writer, given, row: own } = must(this.#proposed);
    return writer.keyOf(row === given ? own : changed(member, own, row));
  }

  writtenKey(_row: Row, index: number): Key {
    const { writer, row } = must(this.#written[index]);
    return writer.keyOf(row);
  }

  rowOf(found: KvRow): Datum[] {
    return decodeInParentLayout({ table: this.table, tree: this.#tree }, found);
  }

  /**
   * Checks only the WITH CHECK OPTION conditions of views. Table constraints are checked once the row has been routed.
   */
  checkRow(row: Row, command: keyof RowShapes = 'insert'): void {
    const { checks, format, shapes } = this.#ports;
    for (const { name, holds } of checks) {
      if (holds(row)) continue;
      throw viewViolation(name, rowDetail(this.table, row, format, shapes[command]));
    }
  }

  /** Routes and inserts the rows. If several of them fail, the error of the first in input order is thrown. */
  *insert(rows: readonly Row[], locks: boolean): Steps<void> {
    const shares = new Map<Member, MemberBatch>();
    const ordered: Routed[] = [];
    let failure: Failure | undefined;
    for (const [place, given] of rows.entries()) {
      try {
        const routed = yield* this.#routed(given, 'insert');
        const { member, writer, row } = routed;
        if (this.#ports.checks.length > 0) yield* evaluating(() => this.checkRow(given));
        ordered.push(routed);
        const share = shares.get(member) ?? { writer, rows: [], places: [] };
        shares.set(member, share);
        share.rows.push(row);
        share.places.push(place);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        failure = { place, error };
        break;
      }
    }
    this.#written = ordered;
    const all = [...shares.values()];
    // A CHECK may call a routine that writes, so all of them run before the first key is read.
    for (const share of all) failure = (yield* checkConstraints(share, failure)) ?? failure;
    if (failure !== undefined || !this.#presumes(ordered)) {
      const keys = all.length > FEW_PARTITIONS.value ? this.#upcomingKeysOf(all) : undefined;
      for (const [at, share] of all.entries()) {
        if (keys !== undefined) yield* keys.before(at);
        failure = (yield* checkUniqueKeys(share, locks, failure, keys?.locks)) ?? failure;
      }
      if (keys !== undefined) this.#prefetchReferenced(ordered);
    }
    if (failure !== undefined) {
      this.failedRow = failure.place;
      throw failure.error;
    }
    if (all.length > 1 && all.some(({ writer }) => writer.isWatched)) {
      // Triggers and foreign key checks fire in the order of the rows, whatever their partitions.
      for (const { writer, row } of ordered) yield* writer.putNew([row]);
    } else {
      for (const share of all) yield* share.writer.putNew(share.rows);
    }
    for (const share of all) {
      this.#ports.count(share.writer.table.id, 'insert', share.rows.length);
      yield* wait(share.writer.afterWrite());
    }
  }

  #upcomingKeysOf(shares: readonly MemberBatch[]): UpcomingKeys {
    const { txn, lock } = this.#ports;
    return new UpcomingKeys(txn, {
      strength: lock.strength,
      rowCount: shares.length,
      claimAt: (at) => {
        const { writer, rows } = must(shares[at]);
        return {
          codec: writer.codec,
          keys: rows.flatMap((row) => uniqueKeysOf(writer.codec, row)),
        };
      },
    });
  }

  #presumes(rows: readonly Routed[]): boolean {
    const { txn, format, lock } = this.#ports;
    if (txn.presumptions === undefined) return false;
    return presumeNewRows(txn.presumptions, rows, { format, lock });
  }

  *conflictOf(
    given: Row,
    arbiters: Arbiters,
    locks: boolean,
    upcoming?: LockOptions['upcoming'],
  ): Steps<RowConflict | undefined> {
    const { member, writer, row } = yield* this.#routed(given, 'insert');
    this.#proposed = { member, writer, row, given };
    yield* evaluating(() => writer.checkRow(row));
    return yield* writer.conflictOf(
      row,
      arbiters && this.#partitionIndexIds(arbiters, member),
      locks,
      upcoming,
    );
  }

  /** Maps the index ids `ids` of the root table to the ids of the corresponding indexes of a partition. */
  #partitionIndexIds(ids: ReadonlySet<number>, { table }: Member): ReadonlySet<number> {
    const down = (table.family?.places ?? []).map(({ parentId }) => parentId).reverse();
    const path = [...down.slice(down.indexOf(this.table.id) + 1), table.id];
    let indexes = [this.table.primary, ...this.table.indexes].filter(({ id }) => ids.has(id));
    for (const id of path) {
      const member = must(membersById(this.#tree).get(id));
      const oids = indexes.map(({ oid }) => oid);
      const all = [member.table.primary, ...member.table.indexes];
      indexes = all.filter(({ parentOid }) => parentOid !== undefined && oids.includes(parentOid));
    }
    if (indexes.length > 0) return new Set(indexes.map(({ id }) => id));
    throw new SqlError(
      SQLSTATE.INVALID_COLUMN_REFERENCE,
      'there is no unique or exclusion constraint matching the ON CONFLICT specification',
    );
  }

  insertChecked(): MaybePromise<void> {
    const { writer, row } = must(this.#proposed);
    this.#written = [{ writer, row }];
    this.#ports.count(writer.table.id, 'insert', 1);
    return writer.insertChecked(row);
  }

  *update(key: Key, before: Row, after: Row, upcoming?: LockOptions['upcoming']): Steps<void> {
    const from = this.#erased.get(key) ?? (yield* this.#stored(key, before));
    const { member, writer, row } = from;
    const isStaying = !this.#erased.has(key) && (yield* this.#stays(member, after));
    const own = this.#approved.get(key) ?? row;
    this.#approved.delete(key);
    if (isStaying) {
      const stored = yield* this.#completedIn(from, changed(member, own, after));
      this.#written = [{ writer, row: stored }];
      yield* writer.update(key, row, stored, upcoming);
    } else yield* this.#move(key, from, after, upcoming);
    const { txn, checks } = this.#ports;
    if (checks.length > 0) {
      const owned = { txn, columns: this.table.columns, rows: [after] };
      yield* fetchingOnDemand(owned, () => this.checkRow(after, 'update'));
    }
    this.#ports.count(member.table.id, isStaying ? 'update' : 'delete', 1);
  }

  *#move(key: Key, from: Routed, after: Row, upcoming: LockOptions['upcoming']): Steps<void> {
    if (this.#proposed !== undefined) {
      throw notSupported('invalid ON UPDATE specification').with({
        detail: 'The result tuple would appear in a different partition than the original tuple.',
      });
    }
    requireNotRefused(from.member.table, 'update');
    yield* this.#fetchMoved(from, after);
    const { writer, row } = yield* this.#routed(after, 'update');
    if (!this.#erased.delete(key)) yield* wait(from.writer.erase(key, from.row));
    from.writer.reportRemoved(from.row, { table: writer.table, row });
    yield* wait(from.writer.afterWrite());
    yield* evaluating(() => writer.checkRow(row, 'update'));
    this.#written = [{ writer, row }];
    yield* writer.insert([row], false, true, upcoming);
    this.#ports.count(writer.table.id, 'insert', 1);
  }

  remove(key: Key, before: Row): MaybePromise<void> {
    const last = this.#lastRemoved;
    if (last === undefined || !hasPrefix(key, last.writer.codec.prefix))
      return run(this.#remove(key, before));
    this.#ports.count(last.writer.table.id, 'delete', 1);
    return last.writer.remove(key, rowAt(before, last.member.ordinals));
  }

  *#remove(key: Key, before: Row): Steps<void> {
    const { member, writer, row } = yield* this.#stored(key, before);
    if (!member.ordinals.includes(-1)) this.#lastRemoved = { member, writer };
    yield* wait(writer.remove(key, row));
    this.#ports.count(writer.table.id, 'delete', 1);
  }

  /**
   * Returns a stored row in its own table's layout. The row is read again if that table has columns that the parent
   * lacks.
   */
  *#stored(key: Key, given: Row): Steps<Routed> {
    const member = memberAt(this.#tree, key);
    const writer = this.#writers.get(member) ?? (yield* this.#openWriter(member));
    if (isPartitioned(this.table) && !isConfirmedByPartitions(this.#tree))
      yield* this.#checkFence(this.#tree);
    const { ordinals } = member;
    if (!ordinals.includes(-1)) return { member, writer, row: rowAt(given, ordinals) };
    const value = yield* wait(this.#ports.txn.get(key, writer.codec.fence));
    return {
      member,
      writer,
      row: writer.rowOf({ key, value: must(value, 'a locked row has no value') }),
    };
  }

  /** Routes a new row to its table and computes its generated columns. */
  *#routed(given: Row, command: keyof RowShapes): Steps<Routed> {
    const { member, writer, row } = yield* this.#placed(given, command);
    return { member, writer, row: writer.completed(row) };
  }

  /**
   * Routes a new row without computing its generated columns. BEFORE triggers get the row in this form, because they
   * may still fix a value on which a generated column would fail.
   */
  *#placed(given: Row, command: keyof RowShapes): Steps<Routed> {
    const { format, shapes } = this.#ports;
    const confirming = this.#confirmingPartition(given);
    // A trigger may skip the row, and no write would then check the partition's fence.
    if (confirming !== undefined && this.#hasInsertTrigger(confirming))
      yield* this.#checkFence(confirming);
    let member = confirming ?? this.#tree;
    while (isPartitioned(member.table)) {
      yield* this.#checkFence(member);
      if (member === this.#tree)
        checkPartitionConstraint(this.table, given, format, shapes[command]);
      const next = partitionFor(member, given);
      if (next === undefined)
        throw noPartition(member.table, rowAt(given, member.ordinals), format);
      member = next;
    }
    const row = rowAt(given, member.ordinals);
    // The target table may need a hidden row id that neither the parent nor the row's old partition has.
    const rowId = member.table.columns.findIndex(({ isHidden }) => isHidden);
    if (rowId >= 0) row[rowId] ??= this.#ports.newRowId();
    return { member, writer: this.#writers.get(member) ?? (yield* this.#openWriter(member)), row };
  }

  #hasInsertTrigger({ table }: Member): boolean {
    return this.#ports.scope.triggersOf(table, 'before', 'insert', true).length > 0;
  }

  /** Returns the partition that accepts the row, if there is one and its fence confirms the whole route. */
  #confirmingPartition(given: Row): Member | undefined {
    if (!isConfirmedByPartitions(this.#tree)) return undefined;
    return satisfiesPartitionConstraint(this.table, given) ? leafFor(this.#tree, given) : undefined;
  }

  *#checkFence(member: Member): Steps<void> {
    if (this.#fenced.has(member)) return;
    const { txn, lock, isInBlock } = this.#ports;
    const key = noRowKey(member.table);
    const { keyFence: fence } = codecOf(member.table);
    if (isInBlock) yield* wait(txn.lock([key], fence, { ...lock, strength: 'key share' }));
    else yield* wait(txn.get(key, fence));
    this.#fenced.add(member);
  }

  /** Locks the partitioned tables on the way to a partition, from the top (RANGE-8). */
  *#shareAncestors({ table }: Member): Steps<void> {
    const members = membersById(this.#tree);
    const ids = (table.family?.places ?? []).flatMap(({ parentId }) => {
      const ancestor = members.get(parentId)?.table;
      return ancestor !== undefined && hasParentLock(ancestor) ? storageIdOf(ancestor) : [];
    });
    if (ids.length > 0) yield* wait(this.#ports.txn.shareParents(ids.reverse(), this.#ports.lock));
  }

  *#openWriter(member: Member): Steps<TableWriter> {
    yield* this.#shareAncestors(member);
    const writer = yield* this.#ports.writerOf(member.table);
    this.#writers.set(member, writer);
    return writer;
  }
}

/** Checks the constraints of the rows that precede the `earlier` failure, and returns the first new failure. */
function* checkConstraints(
  share: MemberBatch,
  earlier: Failure | undefined,
): Steps<Failure | undefined> {
  let at = 0;
  try {
    yield* evaluatingEach(rowsBefore(share, earlier), (row) => {
      share.writer.checkRow(row);
      at++;
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    return { place: must(share.places[at]), error };
  }
}

/** Checks the unique keys of the rows that precede the `earlier` failure, and returns the first new failure. */
function* checkUniqueKeys(
  share: MemberBatch,
  locks: boolean,
  earlier: Failure | undefined,
  upcoming: LockOptions['upcoming'],
): Steps<Failure | undefined> {
  const { writer, places } = share;
  const rows = rowsBefore(share, earlier);
  try {
    if (rows.length > 0) yield* writer.checkNew(rows, locks, true, upcoming);
    return undefined;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    return { place: places[writer.failedRow] ?? 0, error };
  }
}

function rowsBefore({ rows, places }: MemberBatch, failure: Failure | undefined): readonly Row[] {
  return failure === undefined ? rows : rows.filter((_, i) => must(places[i]) < failure.place);
}

const changingTrees = new WeakMap<Member, boolean>();

/** Whether a trigger or generated column of a table in the tree may change a row before it is stored. */
function mayChangeRows(tree: Member): boolean {
  const mayChange =
    changingTrees.get(tree) ??
    membersOf(tree).some(
      (member) =>
        member.table.triggers !== undefined || hasLocalGeneratedColumn(tree.table, member),
    );
  changingTrees.set(tree, mayChange);
  return mayChange;
}

/** Whether a table below the root computes a column that the root has as an ordinary one. */
function hasLocalGeneratedColumn(
  { columns }: TableDescriptor,
  { table, ordinals }: Member,
): boolean {
  return table.columns.some(({ generatedSql }, i) => {
    const inRoot = columns[ordinals[i] ?? -1];
    return generatedSql !== undefined && inRoot !== undefined && inRoot.generatedSql === undefined;
  });
}

/** Returns `row` with the hidden columns of `was`, because a parent and its members do not share row ids. */
function withHidden({ columns }: TableDescriptor, row: Row, was: Row): Row {
  return row.map((value, i) => (columns[i]?.isHidden === true ? (was[i] ?? null) : value));
}

/** Returns the member's row `own`, with each column that the root also has replaced from the root's row `values`. */
function changed({ ordinals }: Member, own: Row, values: Row): Row {
  return ordinals.map((ordinal, i) => (ordinal < 0 ? own[i] : values[ordinal]) ?? null);
}
