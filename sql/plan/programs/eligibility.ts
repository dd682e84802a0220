/**
 * Decides whether a statement has a row program, and builds it. This is the only place that decides it. EXPLAIN prints
 * the reason why a statement has none, and the manual's list is generated from `INELIGIBLE`.
 */
import { must } from '../../../base/assert.ts';
import type { Change, InsertChange } from '../../algebra/change.ts';
import { stepsOfChange } from '../../algebra/change-parts.ts';
import type { Rel, RelColumn, ScanRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { mentionsCtid } from '../../algebra/ctid.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  columnsIn,
  mayChangeSetting,
  looksUpObjectNames,
  mayWait,
  relsIn,
  someInRel,
  someScalar,
  waitsItself,
} from '../../algebra/walk.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import type { ForeignKeyDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { isCheckedAfterwards } from '../../catalog/tables/exclusion.ts';
import { fencedBy } from '../../catalog/tables/fenced-by.ts';
import { isLeaseTable } from '../../catalog/tables/lease-table.ts';
import { REFUSABLE_OPERATIONS, refusalOf } from '../../catalog/tables/replica-identity.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { checksOf } from '../../compile/table-checks.ts';
import {
  hasReferencedAncestor,
  keepsPartitionKey,
} from '../../exec/constraints/partition-references.ts';
import { isReferredTo } from '../../exec/constraints/referential-work.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { isCausedBy } from '../../exec/triggers/statement-triggers.ts';
import type { RowChange } from '../../programs/row-change.ts';
import type { ScanNode } from '../build/build-scan.ts';
import { tableChangeOf } from '../changes/change-writing.ts';
import { treeOfChange } from '../changes/inheritance-writing.ts';
import { rowShapesOf } from '../changes/row-shapes.ts';
import { ChangeProgram } from './change-program.ts';
import { ReadProgram } from './read-program.ts';
import { bySlot } from './row-lookup.ts';
import { rowSourceOf, type RowSource } from './row-source.ts';
import { mentionsVersion } from '../../algebra/row-version.ts';

export type RowProgram = ReadProgram | ChangeProgram;

/** The reasons why a statement has no row program. */
export const INELIGIBLE = {
  notOneRow: 'it neither names one row by its primary key nor inserts one row of values',
  inheritance: 'it uses a table with partitions or children, and has no partition plan',
  subquery: 'it has a subquery or a WITH query',
  view: 'it uses a view',
  temporary: 'it uses a temporary table',
  routine: 'it calls a user-defined function',
  waits: 'it calls a function that may wait, other than nextval for a new row',
  session: 'it looks up object names or changes a setting',
  systemColumn: 'it uses ctid or tableoid',
  rowVersion: 'it uses xmin or xmax',
  policy: 'it writes to a table with row security',
  hiddenConflict: 'it has ON CONFLICT DO NOTHING, and the user may not read the table',
  fenced: 'it writes to a table that needs a fencing token',
  replicaIdentity: 'its table lacks the replica identity that a publication needs',
  check: 'a CHECK constraint needs the session',
  trigger: 'it fires a trigger, other than a BEFORE row trigger of an UPDATE',
  primaryKey: 'it updates the primary key',
  referenced: 'it deletes or updates a key that a foreign key references',
  deferrable: 'it must check a deferrable key or an exclusion constraint',
  specialKey: 'its table has a foreign key with PERIOD or NOT ENFORCED',
  specialParent:
    'it must check a foreign key to coord.leases, or to a table with another partition key',
  oldRow: 'RETURNING uses the old row',
} as const;

export type Ineligibility = keyof typeof INELIGIBLE;

export interface PlannedRel {
  readonly ctx: BindContext;
  /** The optimized statement. */
  readonly rel: Rel;
  /** The result columns of a query. */
  readonly columns: readonly RelColumn[];
  readonly scans: readonly ScanNode[];
}

export function rowProgramOf({ ctx, rel, columns, scans }: PlannedRel): RowProgram | Ineligibility {
  const change = rel.kind === 'change' ? rel.change : undefined;
  if (change?.kind === 'merge' || ctx.unreadTables.size > 0) return 'notOneRow';
  const parts = relsIn(rel);
  if (change && treeOfChange(change) !== undefined) return 'inheritance';
  const wanted = change?.kind === 'insert' ? outputColumns(change.source) : columns;
  const source = rowSourceOf(change?.source ?? rel, wanted.map(columnScalar), scans);
  if (source === undefined) return 'notOneRow';
  const scan = source.lookup?.scan;
  if (change && ((change.kind === 'insert') === (scan !== undefined) || source.limit))
    return 'notOneRow';
  const table = change?.kind === 'insert' ? change.table : scan?.table;
  if (scan?.tree !== undefined) return 'inheritance';
  if (someInRel(rel, (each) => someScalar(each, ({ kind }) => kind === 'subquery')))
    return 'subquery';
  if (parts.filter(({ kind }) => kind === 'change').length > (change ? 1 : 0)) return 'subquery';
  if (ctx.views.length > 0 || (table && isTableOfView(table))) return 'view';
  if (table && isTemporary(table)) return 'temporary';
  if (!ctx.isWithoutRoutines) return 'routine';
  if (mayWaitIn(rel, source, change)) return 'waits';
  if (someInRel(rel, looksUpObjectNames) || someInRel(rel, mayChangeSetting)) return 'session';
  const keyColumn = change?.kind === 'insert' ? change.keyColumn : scan?.keyColumn;
  const used = new Set<ColumnId>();
  for (const each of [...source.conditions, ...source.outputs, ...overRow(change)])
    columnsIn(each, used);
  if (mentionsVersion(ctx.text)) return 'rowVersion';
  if (mentionsCtid(ctx.text) || (keyColumn && used.has(keyColumn.id))) return 'systemColumn';
  if (change === undefined) return new ReadProgram(source, used);

  const written = must(table);
  const named = tableChangeOf(change);
  const set = assignmentsOf(change);
  const assigned = new Set(set.map(({ ordinal }) => must(written.columns[ordinal]).id));
  const isAssigned = (ordinal: number): boolean => set.some((each) => each.ordinal === ordinal);
  const { primaryOrdinals, indexes } = codecOf(written);
  const isInserting = change.kind === 'insert';
  const touched = indexes.filter(({ ordinals }) => isInserting || ordinals.some(isAssigned));
  const triggers = (written.triggers ?? []).filter((each) =>
    named.events.some((event) => isCausedBy(each, written, event, named)),
  );
  const conflict = change.kind === 'insert' ? change.onConflict : undefined;
  if (change.outcome !== undefined) return 'oldRow';
  if (ctx.hasPolicies) return 'policy';
  // A program locks its keys before it reads them, and would keep the lock of a row that it skips.
  if (conflict?.looksFirst === true) return 'hiddenConflict';
  if (fencedBy(written) !== undefined) return 'fenced';
  if (REFUSABLE_OPERATIONS.some((op) => named.events.includes(op) && refusalOf(written, op)))
    return 'replicaIdentity';
  if (change.kind !== 'delete' && checksOf(written).some(({ needsSession }) => needsSession))
    return 'check';
  if (triggers.some((t) => change.kind !== 'update' || t.timing !== 'before' || !t.isForEachRow))
    return 'trigger';
  if (primaryOrdinals.some(isAssigned)) return 'primaryKey';
  if (change.kind === 'delete' ? isReferredTo(written) : isReferenced(ctx, written, assigned))
    return 'referenced';
  if (touched.some(({ index }) => isCheckedAfterwards(index))) return 'deferrable';
  if (
    written.foreignKeys.some(
      ({ columnIds }) => isInserting || columnIds.some((id) => assigned.has(id)),
    )
  ) {
    if (written.foreignKeys.some((key) => key.hasPeriod ?? key.isNotEnforced)) return 'specialKey';
    const isSpecial = (key: ForeignKeyDescriptor): boolean => {
      const to = tableWithId(ctx, key.referencedTableId);
      if (to === undefined || isLeaseTable(to)) return true;
      return isPartitioned(to) && !keepsPartitionKey(written, key, to);
    };
    if (written.foreignKeys.some(isSpecial)) return 'specialParent';
  }

  const slots = slotsOf(change.kind === 'insert' ? change : must(scan));
  if (!used.isSubsetOf(slots)) return 'notOneRow';
  const slotted = (scalar: Scalar): Scalar => bySlot(scalar, slots);
  const where = conflict?.update?.where;
  const program: RowChange = {
    kind: conflict === undefined ? change.kind : 'upsert',
    strength: source.lookup?.node.byKey?.lock?.strength ?? 'update',
    arbiters: conflict?.arbiters && [...conflict.arbiters],
    conditions: (where === undefined ? source.conditions : [where]).map(slotted),
    set: set.map(({ ordinal, expr }) => ({ ordinal, expr: slotted(expr) })),
    readsRevision: [...used].some((id) => slots.get(id) === written.columns.length),
    // The session takes a row program only if its `session_replication_role` is not `replica`.
    triggers: triggers.flatMap((each) =>
      each.firing === 'origin' || each.firing === 'always'
        ? must(written.triggers).indexOf(each)
        : [],
    ),
    returning: change.returning?.map(({ expr }) => slotted(expr)) ?? [],
  };
  return new ChangeProgram(written, program, {
    source,
    values:
      change.kind === 'insert' ? { ids: wanted.map(({ id }) => id), of: change.values } : undefined,
    shapes: rowShapesOf(change),
    hasTriggers: triggers.length > 0,
  });
}

type RowStatement = Exclude<Change, { kind: 'merge' }>;

function assignmentsOf(change: RowStatement): RowChange['set'] {
  return stepsOfChange(change).flatMap((step) => (step.kind === 'update' ? step.set : []));
}

/** Returns the expressions of a change that see the stored or the written row. */
function overRow(change: RowStatement | undefined): readonly Scalar[] {
  if (change === undefined) return [];
  const where = change.kind === 'insert' ? change.onConflict?.update?.where : undefined;
  const items = [...assignmentsOf(change), ...(change.returning ?? [])];
  return [...items.map(({ expr }) => expr), ...(where === undefined ? [] : [where])];
}

/** A program computes a new row once, before it reads anything. Only there can it wait, and only for a sequence. */
function mayWaitIn(rel: Rel, source: RowSource, change: RowStatement | undefined): boolean {
  if (mayOffload(source.preconditions)) return true;
  if (change?.kind !== 'insert') return someInRel(rel, mayWait);
  const waits = (part: Scalar): boolean =>
    waitsItself(part) && !(part.kind === 'call' && part.fn.name === 'nextval');
  return (
    [...source.preconditions, ...overRow(change)].some(mayWait) ||
    someInRel(rel, (each) => someScalar(each, waits))
  );
}

/** Returns the slots of a `RowChange`. */
function slotsOf(target: InsertChange | ScanRel): ReadonlyMap<ColumnId, number> {
  const update = target.kind === 'insert' ? target.onConflict?.update : undefined;
  const revision = target.kind === 'insert' ? update?.revision : target.revisionColumn;
  const columns = [...target.columns, revision, ...(update?.excluded ?? [])];
  return new Map(columns.flatMap((column, slot) => (column ? [[column.id, slot]] : [])));
}

/** Returns true if a foreign key may reference one of the columns. A new foreign key changes the table's version. */
function isReferenced(ctx: BindContext, table: TableDescriptor, ids: ReadonlySet<number>): boolean {
  const isInKey = table.indexes.some(
    ({ isUnique, columns }) => isUnique && columns.some(({ columnId }) => ids.has(columnId)),
  );
  if (!isInKey) return false;
  if (hasReferencedAncestor(table)) return true;
  const references = (from: TableDescriptor): boolean =>
    from.foreignKeys.some(
      (key) =>
        key.referencedTableId === table.id && key.referencedColumnIds.some((id) => ids.has(id)),
    );
  return (
    references(table) ||
    (table.referencedBy ?? []).some(({ tableId, version }) => {
      const from = tableWithId(ctx, tableId);
      return from === undefined || from.version < version || references(from);
    })
  );
}

function tableWithId(ctx: BindContext, id: number): TableDescriptor | undefined {
  const found = ctx.catalog.byId(id);
  return found?.kind === 'table' ? found : undefined;
}
