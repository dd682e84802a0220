/**
 * Implements WHERE CURRENT OF. A cursor's rows get extra hidden columns with the keys of the table rows that they come
 * from. UPDATE and DELETE then look up the key that the last fetched row has now (key-changes.ts). As in PostgreSQL,
 * this works for the tables that the query locks or, if it locks none, for a single table that is read without sorting.
 */
import { must } from '../../../base/assert.ts';
import type { Rel, RelColumn, ScanRel, SharedRel, WithRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import { BOOL, INT4, TEXT } from '../../types/sql-type.ts';
import { type BindContext, columnScalar } from '../bind-context.ts';
import { constant } from '../expressions/coerce.ts';
import { implicit } from '../access/column-reads.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { activeCollation } from '../../types/text/collation.ts';
import { operatorInCollation } from '../../functions/text/collated-calls.ts';
import { relsIn } from '../../algebra/walk.ts';

/** Describes the table row that underlies each row of a cursor. `columns` hold its key. */
export interface UnderlyingRow {
  readonly tableId: number;
  readonly columns: readonly RelColumn[];
  readonly isLocked: boolean;
  /**
   * Whether the table has partitions or children. `columns` is then just the stored key, which also identifies the
   * row's own table.
   */
  readonly isInTree: boolean;
}

interface WithKeys {
  readonly rel: Rel;
  readonly behind: readonly UnderlyingRow[];
}

/** The materialized CTEs that are read once, and that could provide the keys of the rows that they lock. */
interface SharedKeys {
  readonly ctx: BindContext;
  readonly queries: ReadonlyMap<number, WithKeys>;
}

/** Adds the keys of the underlying table rows to a cursor query's output. */
export function withRowKeys(ctx: BindContext, rel: Rel): WithKeys {
  return passKeys(rel, undefined, { ctx, queries: new Map() }) ?? { rel, behind: [] };
}

/**
 * Passes row keys up through `rel`, or returns undefined if it cannot provide any. `locked` has the key column ids of
 * the scans that an enclosing lock covers.
 */
function passKeys(
  rel: Rel,
  locked: ReadonlySet<number> | undefined,
  shared: SharedKeys,
): WithKeys | undefined {
  switch (rel.kind) {
    case 'scan': {
      const isLockTarget = locked === undefined || locked.has(rel.keyColumn.id);
      const [isLocked, isInTree] = [locked !== undefined, rel.tree !== undefined];
      if (!isLockTarget || rel.asOf !== undefined || isSystemRelation(rel.table)) return undefined;
      if (isInTree && !isLocked) return undefined;
      const columns = isInTree ? [rel.keyColumn] : keyOf(rel);
      const behind = { tableId: rel.table.id, columns, isLocked, isInTree };
      return { rel, behind: [behind] };
    }
    case 'lock':
      return over(rel, new Set(rel.targets.map(({ keyColumn }) => keyColumn.id)), shared);
    case 'filter':
    case 'limit':
      return over(rel, locked, shared);
    case 'project set':
      return ifLocked(over(rel, locked, shared));
    case 'with':
      return overQueries(rel, locked, shared);
    case 'shared': {
      const behind = shared.queries.get(rel.id)?.behind.map((row) => ({
        ...row,
        columns: row.columns.map(({ name, type }) => shared.ctx.newColumn(name, type)),
      }));
      return (
        behind && { rel: { ...rel, columns: [...rel.columns, ...keyColumnsOf(behind)] }, behind }
      );
    }
    case 'sort':
      return locked === undefined ? undefined : over(rel, locked, shared);
    case 'join': {
      // Outside a lock, a subquery may still lock its rows. They are needed where the join cannot replace them by NULL.
      const sideOf = (side: Rel, isKept: boolean): WithKeys | undefined => {
        const found = locked !== undefined || isKept ? passKeys(side, locked, shared) : undefined;
        return locked === undefined ? ifLocked(found) : found;
      };
      const left = sideOf(rel.left, rel.joinKind === 'inner' || rel.joinKind === 'left');
      const right = sideOf(rel.right, rel.joinKind === 'inner');
      return {
        rel: { ...rel, left: left?.rel ?? rel.left, right: right?.rel ?? rel.right },
        behind: [...(left?.behind ?? []), ...(right?.behind ?? [])],
      };
    }
    case 'project': {
      const found = rel.isFunctionResult === true ? undefined : passKeys(rel.input, locked, shared);
      if (found === undefined) return undefined;
      const own = new Set(rel.items.map(({ column }) => column.id));
      const missing = keyColumnsOf(found.behind).filter(({ id }) => !own.has(id));
      const items = missing.map((column) => ({ column, expr: columnScalar(column) }));
      return { ...found, rel: { ...rel, input: found.rel, items: [...rel.items, ...items] } };
    }
    default:
      return undefined;
  }
}

function over(
  rel: Extract<Rel, { readonly input: Rel }>,
  locked: ReadonlySet<number> | undefined,
  shared: SharedKeys,
): WithKeys | undefined {
  const found = passKeys(rel.input, locked, shared);
  return found === undefined ? undefined : { ...found, rel: { ...rel, input: found.rel } };
}

function overQueries(
  rel: WithRel,
  locked: ReadonlySet<number> | undefined,
  { ctx, queries: outer }: SharedKeys,
): WithKeys | undefined {
  const readsOf = (within: Rel, id: number): SharedRel[] =>
    relsIn(within).flatMap((part) => (part.kind === 'shared' && part.id === id ? [part] : []));
  const own = new Map<number, WithKeys>();
  for (const { id, rel: query } of rel.queries) {
    const found =
      readsOf(rel, id).length === 1
        ? ifLocked(passKeys(query, undefined, { ctx, queries: new Map() }))
        : undefined;
    if (found !== undefined) own.set(id, found);
  }
  const input = passKeys(rel.input, locked, { ctx, queries: new Map([...outer, ...own]) });
  if (input === undefined) return undefined;
  const queries = rel.queries.map((query) => {
    const found = own.get(query.id);
    const width = readsOf(input.rel, query.id)[0]?.columns.length ?? 0;
    if (found === undefined || width <= query.columns.length) return query;
    return { ...query, rel: found.rel, columns: [...query.columns, ...keyColumnsOf(found.behind)] };
  });
  return { ...input, rel: { ...rel, input: input.rel, queries } };
}

function ifLocked(found: WithKeys | undefined): WithKeys | undefined {
  return found?.behind.some(({ isLocked }) => isLocked) === true ? found : undefined;
}

function keyColumnsOf(behind: readonly UnderlyingRow[]): readonly RelColumn[] {
  return behind.flatMap(({ columns }) => columns);
}

function keyOf({ table, columns }: ScanRel): readonly RelColumn[] {
  return table.primary.columns.map(({ columnId }) =>
    must(columns[table.columns.findIndex(({ id }) => id === columnId)]),
  );
}

/** Builds the condition that a scanned row is the cursor's current row. */
export function isCurrentRow(scan: ScanRel, cursor: string): Scalar {
  const { id, name, primary } = scan.table;
  const table = { id, name, primaryId: primary.id };
  if (scan.tree !== undefined) {
    const message = 'WHERE CURRENT OF on a table with partitions or children is not supported';
    throw notSupported(message, 'Select the row by its primary key instead.');
  }
  const operands = keyOf(scan).map((column, i): Scalar => {
    const { type } = column;
    const value: Scalar = {
      kind: 'call',
      type,
      args: [constant(TEXT, cursor), constant(INT4, i)],
      fn: {
        name: 'current of',
        argTypes: [TEXT, INT4],
        resultType: type,
        isStrict: true,
        volatility: 'stable',
        impl: (_args, ctx) => ctx.currentRow(cursor, table)[i] ?? null,
      },
    };
    const [plain, collation] = [resolveBinary('=', type, type), activeCollation(type)];
    const operator = collation === undefined ? plain : operatorInCollation(plain, collation);
    return { kind: 'binary', type: BOOL, operator, left: columnScalar(column), right: value };
  });
  return implicit({ kind: 'and', type: BOOL, operands });
}
