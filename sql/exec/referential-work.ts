/**
 * What foreign keys ask of a statement, after its last row has been written, as in Postgres: rows that were written refer
 * to rows that are there; of rows that are gone, or have another key, those that referred to them are gone through, and
 * refused, changed or deleted (ON DELETE, ON UPDATE). What that changes has to do with foreign keys again: round after
 * round, until nothing is left.
 *
 * That a row is there is read as its presence only (TXN-18), so that those who refer to one row are in nobody's way. That
 * none refers to a row that goes is read as the absence of such rows. So of two transactions of which one deletes what the
 * other comes to refer to, one fails, wherever the rows are.
 */
import type { Key } from '../../src/base/span.ts';
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvTxn, LockOptions } from '../../src/kv/kv-client.ts';
import { SchemaMismatch } from '../../src/kv/kv-errors.ts';
import type {
  ColumnDescriptor,
  ForeignKeyDescriptor,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import { isCheckedAfterwards, isExclusion } from '../catalog/exclusion.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { DeferredConstraints, Unchecked } from './deferred-constraints.ts';
import { evaluating } from './evaluation-wait.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import { linkOf } from './foreign-key-link.ts';
import { MemoryBudget } from './memory-budget.ts';
import type { ExecPorts } from './operator.ts';
import { RowStore } from './spill/row-store.ts';
import { Breather } from './operator.ts';
import type { ClaimedKey, GoneRow, Round, WrittenReference } from './referential-changes.ts';
import { ReferentialChanges } from './referential-changes.ts';
import { eachReferrer, firstReferred } from './referrers.ts';
import type { IndexCodec } from './table-codec.ts';
import { codecOf } from './table-codec.ts';
import { duplicateKey, isTaken } from './deferrable-keys.ts';
import type { CompiledCheck, RowWatcher } from './table-writer.ts';
import { TableWriter } from './table-writer.ts';
import type { Member } from '../catalog/family-tree.ts';
import { isPartitioned } from '../catalog/family-tree.ts';
import type { Above } from './family-references.ts';
import {
  PartitionWatcher,
  isReferredToAbove,
  referredToAbove,
  treeInForce,
} from './family-references.ts';
import { exclusionViolation } from './exclusion-errors.ts';
import { exclusionOf } from './exclusion.ts';
import type { TriggerEvent } from '../parser/ast-routine.ts';
import { RowChanger } from './triggers/row-changer.ts';
import { TriggerWatcher } from './triggers/row-triggers.ts';
import { StatementTriggers } from './triggers/statement-triggers.ts';
import type { TriggerHost } from './triggers/trigger-host.ts';
import type { TriggerPorts } from './triggers/statement-triggers.ts';

/** What is known of tables that a statement does not name. */
export interface RelatedTables {
  /** As the transaction sees it. */
  byId(id: number): Steps<TableDescriptor | undefined>;
  /** What is known of it may be old. */
  forget(id: number): void;
  /** So many of its rows have been written. */
  countChanges(id: number, rows: number): void;
  checksOf(table: TableDescriptor, ctx: EvalContext): readonly CompiledCheck[];
  defaultOf(column: ColumnDescriptor, ctx: EvalContext): Datum;
  readonly triggers: TriggerHost;
  /** Of the transaction. */
  readonly deferred: DeferredConstraints;
}

export interface ReferentialPorts extends ExecPorts {
  readonly txn: KvTxn;
  readonly lock: LockOptions;
  readonly isInBlock: boolean;
  readonly ctx: EvalContext;
  readonly tables: RelatedTables;
  /** For triggers: see `TriggerPorts`. */
  readonly reads?: TriggerPorts['reads'];
}

/** The first row for which a foreign key does not hold. */
interface Violation {
  readonly order: number;
  readonly error: () => unknown;
}

const KEYS_AT_ONCE = 5000;

function isEmpty({ gone, written, claimed }: Round): boolean {
  return gone.length === 0 && written.length === 0 && claimed.length === 0;
}

/** Whether there is something to be checked or fired when rows have been inserted. */
export function checksNewRows(table: TableDescriptor): boolean {
  if (table.triggers !== undefined) return true;
  return table.foreignKeys.length > 0 || table.indexes.some(isCheckedAfterwards);
}

/** The same when keys have changed. */
export function checksKeys(table: TableDescriptor): boolean {
  return checksNewRows(table) || table.referencedBy !== undefined || isReferredToAbove(table);
}

/** By others, or by itself. */
export function isReferredTo(table: TableDescriptor): boolean {
  const { id, foreignKeys, referencedBy } = table;
  if (isReferredToAbove(table)) return true;
  return referencedBy !== undefined || foreignKeys.some((key) => key.referencedTableId === id);
}

export class ReferentialWork {
  /** They fire when foreign keys have been served. */
  readonly triggers: StatementTriggers;
  readonly #ports: ReferentialPorts;
  readonly #changes = new Map<number, ReferentialChanges>();
  /** Of partitioned tables that are referred to. */
  readonly #trees = new Map<number, Member>();

  constructor(ports: ReferentialPorts) {
    this.#ports = ports;
    const { tables } = ports;
    const deferred = (): DeferredConstraints => tables.deferred;
    this.triggers = new StatementTriggers({ ...ports, host: tables.triggers, deferred });
  }

  /** To be told of the changes of a table. */
  *changesOf(table: TableDescriptor): Steps<RowWatcher> {
    const { triggers } = this;
    const watcher = yield* this.#watcherOf(table);
    return triggers.watches(table) ? new TriggerWatcher(triggers, table, watcher) : watcher;
  }

  *#watcherOf(table: TableDescriptor): Steps<RowWatcher> {
    const own = yield* this.#changesIn(table);
    if (!isReferredToAbove(table)) return own;
    const above: Above[] = [];
    for (const parent of yield* referredToAbove(table, this.#ports.tables)) {
      above.push({ table: parent, watcher: yield* this.#changesIn(parent) });
    }
    return new PartitionWatcher(table, own, above);
  }

  /** The rows of a partitioned table refer to others by the keys of its partitions. */
  *#changesIn(table: TableDescriptor): Steps<ReferentialChanges> {
    const known = this.#changes.get(table.id);
    if (known !== undefined) return known;
    const outgoing: ForeignKeyLink[] = [];
    const hasRows = !isPartitioned(table);
    for (const key of hasRows ? table.foreignKeys : [])
      outgoing.push(yield* this.#linkFrom(table, key));
    const incoming: ForeignKeyLink[] = [];
    for (const { tableId, version } of table.referencedBy ?? []) {
      const from = yield* this.#ports.tables.byId(tableId);
      // NB: keys that it has got since would be overlooked, and no fence of this table says so.
      if (from === undefined || from.version < version) {
        if (from === undefined) this.#ports.tables.forget(table.id);
        throw new SchemaMismatch(tableId, version);
      }
      if (isPartitioned(from)) continue;
      const keys = from.foreignKeys.filter((key) => key.referencedTableId === table.id);
      for (const key of keys) incoming.push(linkOf(from, key, table, yield* this.#treeOf(table)));
    }
    incoming.push(...outgoing.filter((link) => link.to === table));
    incoming.sort((a, b) => (a.key.oid ?? 0) - (b.key.oid ?? 0));
    const { ctx, tables } = this.#ports;
    const { deferred } = tables;
    const keys = codecOf(table).indexes.filter(
      ({ index }) => hasRows && isCheckedAfterwards(index),
    );
    const isIgnoring = table.ignoresForeignKeys === true || tables.triggers.isReplica;
    const links = isIgnoring ? { outgoing: [], incoming: [], keys } : { outgoing, incoming, keys };
    const changes = new ReferentialChanges(links, { ctx, deferred }, (written) =>
      this.#missing(written),
    );
    this.#changes.set(table.id, changes);
    return changes;
  }

  *#linkFrom(table: TableDescriptor, key: ForeignKeyDescriptor): Steps<ForeignKeyLink> {
    const { tables } = this.#ports;
    const { referencedTableId: id } = key;
    if (id === table.id) return linkOf(table, key, table);
    const to = yield* tables.byId(id);
    const referrer = to?.referencedBy?.find(({ tableId }) => tableId === table.id);
    if (to !== undefined && referrer !== undefined && referrer.version <= table.version) {
      return linkOf(table, key, to, yield* this.#treeOf(to));
    }
    // One of the two is not what it was when the other was read.
    tables.forget(table.id);
    throw new SchemaMismatch(id, to?.version ?? 0);
  }

  *#treeOf(table: TableDescriptor): Steps<Member | undefined> {
    if (!isPartitioned(table)) return undefined;
    const { tables, txn } = this.#ports;
    const known = this.#trees.get(table.id);
    const tree = known?.table === table ? known : yield* treeInForce(table, tables, txn);
    this.#trees.set(table.id, tree);
    return tree;
  }

  /** Throws 23503 for the first row that violates a foreign key. */
  *finish(): Steps<void> {
    yield* this.#serveKeys();
    yield* this.triggers.finish();
  }

  *#serveKeys(): Steps<void> {
    const { deferred } = this.#ports.tables;
    for (;;) {
      const rounds = [...this.#changes.values()].map((changes) => changes.take());
      if (rounds.every(isEmpty)) return;
      let violation: Violation | undefined;
      for (const { link, rows } of rounds.flatMap(({ gone }) => gone)) {
        violation = (yield* this.#followUp(link, rows, violation)) ?? violation;
      }
      if (violation !== undefined) throw violation.error();
      const missing = yield* this.#missing(rounds.flatMap(({ written }) => written));
      const [first] = yield* this.#violated(missing.filter((each) => !this.#putOff(each)));
      if (first !== undefined) throw first.link.notPresent(first.row, this.#ports.ctx);
      const claims = rounds.flatMap(({ claimed }) => claimed);
      yield* this.#checkExclusions(claims.filter(({ index }) => isExclusion(index.index)));
      for (const { index, row } of claims.filter((each) => !isExclusion(each.index.index))) {
        if (!(yield* isTaken(this.#ports.txn, index, row))) continue;
        const { constraintOid: oid, timing } = index.index;
        const constraint = { oid, timing };
        if (!deferred.isDeferred(constraint)) throw duplicateKey(index, row, this.#ports.ctx);
        deferred.add({ kind: 'key', constraint, table: index.table.id, row });
      }
    }
  }

  *#checkExclusions(claims: readonly ClaimedKey[]): Steps<void> {
    const { deferred } = this.#ports.tables;
    const due = claims.filter(({ index: { index, table }, row }) => {
      const constraint = { oid: index.constraintOid, timing: index.timing };
      if (!deferred.isDeferred(constraint)) return true;
      deferred.add({ kind: 'key', constraint, table: table.id, row });
      return false;
    });
    // Of two new rows the later one is in conflict with the earlier.
    yield* this.#mustBeApart(due.reverse());
  }

  /** Throws 23P01. */
  *#mustBeApart(claims: readonly Pick<ClaimedKey, 'index' | 'row'>[]): Steps<void> {
    const { txn, ctx: format } = this.#ports;
    const breather = new Breather(this.#ports);
    for (const index of new Set(claims.map((claim) => claim.index))) {
      const rows = claims.filter((claim) => claim.index === index).map(({ row }) => row);
      const found = yield* exclusionOf(index).conflict(txn, rows, breather);
      if (found === undefined) continue;
      throw yield* exclusionViolation(txn, index, found, { format, isNew: false });
    }
  }

  /** True: it is looked at later. */
  #putOff({ link, rowKeys }: WrittenReference): boolean {
    const { deferred } = this.#ports.tables;
    const { key: constraint, from } = link;
    if (!deferred.isDeferred(constraint)) return false;
    deferred.add({ kind: 'reference', constraint, table: from.id, rowKeys });
    return true;
  }

  /** Checks what was deferred. */
  *check(unchecked: readonly Unchecked[]): Steps<void> {
    const written: WrittenReference[] = [];
    const gone = new Map<ForeignKeyLink, GoneRow[]>();
    const violations: Violation[] = [];
    const excluding: Pick<ClaimedKey, 'index' | 'row'>[] = [];
    for (const [order, each] of unchecked.entries()) {
      if (each.kind === 'trigger') continue;
      if (each.kind === 'key') {
        const index = yield* this.#indexOf(each);
        if (index !== undefined && isExclusion(index.index)) {
          excluding.push({ index, row: each.row });
          continue;
        }
        if (index === undefined || !(yield* isTaken(this.#ports.txn, index, each.row))) continue;
        violations.push({ order, error: () => duplicateKey(index, each.row, this.#ports.ctx) });
        continue;
      }
      const link = yield* this.#linkOf(each);
      if (link === undefined) continue;
      if (each.kind === 'reference') {
        written.push(...(yield* this.#writtenNow(link, each.rowKeys, order)));
      } else {
        const rows = gone.get(link) ?? [];
        rows.push({ ...each.row, order });
        gone.set(link, rows);
      }
    }
    for (const { link, row, order } of yield* this.#missing(written)) {
      violations.push({ order, error: () => link.notPresent(row, this.#ports.ctx) });
    }
    for (const [link, rows] of gone) {
      const violation = yield* this.#stillReferenced(link, rows, true);
      if (violation !== undefined) violations.push(violation);
    }
    const [first] = violations.sort((a, b) => a.order - b.order);
    if (first !== undefined) throw first.error();
    yield* this.#mustBeApart(excluding);
    for (const each of unchecked) if (each.kind === 'trigger') yield* this.#fireDeferred(each);
  }

  /** Unless it has been dropped. */
  *#fireDeferred({ table: id, constraint, firing }: Unchecked & { kind: 'trigger' }): Steps<void> {
    const { tables } = this.#ports;
    const table = yield* tables.byId(id);
    const trigger = table?.triggers?.find((each) => each.constraint?.oid === constraint.oid);
    if (trigger !== undefined) yield* tables.triggers.fire(trigger, firing);
  }

  /** Undefined: the key, or its table, is there no more. */
  *#indexOf({ table: id, constraint }: Unchecked): Steps<IndexCodec | undefined> {
    const table = yield* this.#ports.tables.byId(id);
    if (table === undefined) return undefined;
    return codecOf(table).indexes.find(({ index }) => index.constraintOid === constraint.oid);
  }

  /** Undefined: the foreign key, or its table, is there no more. */
  *#linkOf({ table, constraint }: Unchecked): Steps<ForeignKeyLink | undefined> {
    const from = yield* this.#ports.tables.byId(table);
    const key = from?.foreignKeys.find(({ oid }) => oid === constraint.oid);
    return from === undefined || key === undefined ? undefined : yield* this.#linkFrom(from, key);
  }

  /** What rows refer to by now. */
  *#writtenNow(
    link: ForeignKeyLink,
    rowKeys: readonly Key[],
    order: number,
  ): Steps<WrittenReference[]> {
    const codec = codecOf(link.from);
    const values = yield* wait(this.#ports.txn.getMany(rowKeys, codec.fence));
    return rowKeys.flatMap((key, i): WrittenReference[] => {
      const value = values[i];
      if (value === undefined) return [];
      const row = codec.readRow({ key, value });
      const reference = link.referenceOf(row, this.#ports.ctx);
      if (reference === 'nothing') return [];
      const to = typeof reference === 'object' ? reference.key : undefined;
      return [{ link, to, rowKeys: [key], row, order }];
    });
  }

  /* ---------- rows that refer to others ---------- */

  /** Those of the references that lead to no row: of each table referred to, all are asked for together. */
  *#missing(written: readonly WrittenReference[]): Steps<WrittenReference[]> {
    const { txn } = this.#ports;
    const missing: WrittenReference[] = [];
    const byTable = new Map<TableDescriptor, WrittenReference[]>();
    for (const each of written) {
      if (each.to === undefined) missing.push(each);
      else {
        const others = byTable.get(each.link.to);
        if (others === undefined) byTable.set(each.link.to, [each]);
        else others.push(each);
      }
    }
    for (const references of byTable.values()) {
      for (let at = 0; at < references.length; at += KEYS_AT_ONCE) {
        const part = references.slice(at, at + KEYS_AT_ONCE);
        const keys = part.map(({ to }) => must(to));
        const found = yield* must(part[0]).link.haveRows(txn, keys);
        missing.push(...part.filter((_, i) => found[i] !== true));
      }
    }
    return missing;
  }

  /** In the order in which they were written, but for what this statement has changed or deleted since. */
  *#violated(missing: readonly WrittenReference[]): Steps<WrittenReference[]> {
    const violated: WrittenReference[] = [];
    for (const { link, to, rowKeys, order } of missing) {
      const now = yield* this.#writtenNow(link, rowKeys, order);
      const same = now.find((each) => each.to === to);
      if (same !== undefined) violated.push(same);
    }
    return violated.sort((a, b) => a.order - b.order);
  }

  /* ---------- rows that others refer to ---------- */

  /** Does what the key says for rows that are gone. `before`: what has been found already; rows behind it do not count. */
  *#followUp(
    link: ForeignKeyLink,
    gone: readonly GoneRow[],
    before: Violation | undefined,
  ): Steps<Violation | undefined> {
    const rows = before === undefined ? gone : gone.filter(({ order }) => order < before.order);
    const { onDelete, onUpdate } = link.key;
    let violation: Violation | undefined;
    for (const action of new Set([onDelete, onUpdate])) {
      const here = rows.filter(
        ({ after }) => action === (after === undefined ? onDelete : onUpdate),
      );
      if (here.length === 0) continue;
      switch (action) {
        case 'no action':
          if (this.#putOffGone(link, here)) continue;
          break;
        case 'restrict':
          break;
        case 'cascade':
        case 'set null':
        case 'set default':
          yield* this.#act(link, here, action);
      }
      if (action === 'cascade' || action === 'set null') continue;
      violation ??= yield* this.#stillReferenced(link, here, action !== 'restrict');
    }
    return violation;
  }

  /** True: it is looked at later. */
  #putOffGone({ key: constraint, from, to }: ForeignKeyLink, gone: readonly GoneRow[]): boolean {
    const { deferred } = this.#ports.tables;
    if (!deferred.isDeferred(constraint)) return false;
    for (const row of gone) {
      deferred.add({ kind: 'gone', constraint, table: from.id, referenced: to.id, row });
    }
    return true;
  }

  /** `mayReturn`: a row that has come in its place will do. */
  *#stillReferenced(
    link: ForeignKeyLink,
    gone: readonly GoneRow[],
    mayReturn: boolean,
  ): Steps<Violation | undefined> {
    const { txn, ctx } = this.#ports;
    let left = gone;
    if (mayReturn) {
      const keys = gone.map(({ key }) => key);
      const found = yield* link.haveRows(txn, keys);
      left = gone.filter((_, i) => found[i] !== true);
    }
    const rows = new Map(left.map(({ key, before }) => [key, before]));
    const referred = yield* firstReferred(this.#ports, link, rows);
    const first = left.find(({ key }) => key === referred);
    if (first === undefined) return undefined;
    return { order: first.order, error: () => link.stillReferenced(first.before, ctx) };
  }

  /** CASCADE, SET NULL, SET DEFAULT: all rows are found before the first is written. */
  *#act(
    link: ForeignKeyLink,
    gone: readonly GoneRow[],
    action: 'cascade' | 'set null' | 'set default',
  ): Steps<void> {
    const table = link.from;
    const columns = link.fromOrdinals.map((ordinal) => must(table.columns[ordinal]).name);
    const eventOf = ({ after }: GoneRow): TriggerEvent =>
      action === 'cascade' && after === undefined ? 'delete' : 'update';
    const change = { table, events: [...new Set(gone.map(eventOf))], columns };
    const { host } = this.triggers;
    const mayCall = table.triggers !== undefined || table.checks.length > 0;
    const leave = mayCall || action === 'set default' ? yield* host.asOwnerOf(table) : undefined;
    host.depth++;
    try {
      yield* this.triggers.around(change, () => this.#changeReferrers(link, gone, action));
    } finally {
      host.depth--;
      leave?.();
    }
  }

  *#changeReferrers(
    link: ForeignKeyLink,
    gone: readonly GoneRow[],
    action: 'cascade' | 'set null' | 'set default',
  ): Steps<void> {
    const rows = new Map(gone.map((each) => [each.key, each.before]));
    const successors = new Map(gone.map((each) => [each.key, each.after]));
    const found = new RowStore(new MemoryBudget('referential actions', this.#ports), this.#ports);
    yield* eachReferrer(this.#ports, link, rows, (referrers) => {
      for (const { key, to, row } of referrers) found.add([key, to, ...row]);
    });
    if (found.count === 0) return;
    const writer = yield* this.#writerOf(link.from);
    const { txn, tables } = this.#ports;
    tables.countChanges(link.from.id, found.count);
    const changer = new RowChanger(writer, txn, tables.triggers);
    const breather = new Breather(this.#ports);
    for (let i = 0; i < found.count; i++) {
      const kept = yield* found.get(i);
      const [key, row] = [kept[0] as Key, kept.slice(2)];
      const successor = successors.get(kept[1] as Key);
      if (action === 'cascade' && successor === undefined) {
        if (yield* changer.mayRemove({ key, row })) yield* wait(writer.remove(key, row));
      } else {
        const after =
          action === 'cascade'
            ? link.redirected(row, must(successor), this.#ports.ctx)
            : yield* this.#withoutReference(link, row, {
                action,
                isDelete: successor === undefined,
              });
        const approved = yield* changer.updated({ key, row }, after);
        if (approved !== undefined) yield* writer.update(key, row, approved);
      }
      yield* breather.after(1);
    }
    found.close();
  }

  *#withoutReference(
    { key, from, fromOrdinals }: ForeignKeyLink,
    row: Row,
    {
      action,
      isDelete,
    }: { readonly action: 'set null' | 'set default'; readonly isDelete: boolean },
  ): Steps<Datum[]> {
    const { tables, ctx } = this.#ports;
    const after = [...row];
    for (const ordinal of fromOrdinals) {
      const column = must(from.columns[ordinal]);
      if (isDelete && key.setColumnIds?.includes(column.id) === false) continue;
      after[ordinal] =
        action === 'set null' ? null : yield* evaluating(() => tables.defaultOf(column, ctx));
    }
    return after;
  }

  *#writerOf(table: TableDescriptor): Steps<TableWriter> {
    const { txn, lock, ctx, isInBlock, tables } = this.#ports;
    return new TableWriter(table, {
      txn,
      lock,
      format: ctx,
      isInBlock,
      checks: tables.checksOf(table, ctx),
      watcher: yield* this.changesOf(table),
    });
  }
}
