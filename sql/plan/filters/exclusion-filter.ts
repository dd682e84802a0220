/**
 * Builds the read filter (TXN-20) for the check of an exclusion constraint. A column whose type or expression a leader
 * cannot evaluate is left out. That is safe, because the filter then matches more rows.
 */
import { must } from '../../../base/assert.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { rewriteScalar } from '../../algebra/walk.ts';
import type { IndexColumn, TableDescriptor } from '../../catalog/descriptors.ts';
import { indexedType } from '../../catalog/tables/index-classes.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { frameOf } from '../../compile/frame.ts';
import { RowEnv } from '../../compile/row-env.ts';
import type { BoundOverRow } from '../../compile/row-expressions.ts';
import { bindRow, bindValue, overStoredColumns } from '../../compile/row-expressions.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { ExclusionSearch, Layout } from '../../exec/constraints/exclusion-reads.ts';
import { CELL_COLUMNS } from '../../exec/indexes/interval-keys.ts';
import type { IndexCodec } from '../../exec/tables/table-codec.ts';
import { ordinalOf } from '../../exec/tables/table-codec.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { boundTypeOf, withoutCollation, withoutDomain } from '../../types/sql-type.ts';
import type { ExclusionShape, ExclusionTemplate, PortableType } from './exclusion-codec.ts';
import { encodeExclusion } from './exclusion-codec.ts';
import { shapeText } from './filter-codec.ts';
import { encodeOperandFilter, storedType } from './scan-filter.ts';

type Term = ExclusionShape['terms'][number];

const planned = new WeakMap<IndexCodec, Map<Layout, ExclusionTemplate | undefined>>();

/** Returns the encoded filter, or undefined if it cannot be built. */
export function exclusionFilter(
  index: IndexCodec,
  search: ExclusionSearch,
): Uint8Array | undefined {
  const template = planned
    .getOrInsertComputed(index, () => new Map())
    .getOrInsertComputed(search.layout, (layout) =>
      layout === 'rows' ? planRows(index) : planEntries(index, layout),
    );
  return template && encodeExclusion(template, search);
}

function planEntries({ table, index, columns }: IndexCodec, layout: Layout): ExclusionTemplate {
  const keyColumns: ExclusionShape['keyColumns'][number][] =
    layout === 'interval keys' ? [...CELL_COLUMNS] : [];
  const terms: Term[] = [];
  const places: number[] = [];
  for (const [place, column] of index.columns.entries()) {
    // The group covers the columns with `=`.
    if (column.exclusion?.operator === '=') continue;
    const { type, isDescending, isNullsFirst } = must(columns[place]);
    const stored = portableType(type);
    const term = termOf(table, column, keyColumns.length);
    // The leader cannot skip a piece of the key without decoding it.
    if (stored === undefined || term === undefined) break;
    keyColumns.push({ ...stored, isDescending, isNullsFirst });
    terms.push(term);
    places.push(place);
  }
  return { shape: shapeText({ keyColumns, terms } satisfies ExclusionShape), places };
}

/** Column ids are ordinals. */
function planRows({ table, index, ordinals: used }: IndexCodec): ExclusionTemplate | undefined {
  const ordinals = [...new Set(used)];
  const env = new RowEnv(ordinals, undefined, () => {
    throw internalError('a read filter cannot contain a subquery');
  });
  const { where } = index;
  const predicate =
    where === undefined
      ? undefined
      : overOrdinals(bindRow(table, parseExpression(where), where, 'index predicates'));
  const scan = {
    id: table.columns.length,
    table,
    ordinals,
    env,
    guard: [],
    conditions: conjunctsOf(predicate),
    restriction: undefined,
    cutoff: undefined,
  };
  const operands = index.columns.map((column) => operandOf(table, column));
  const encoded = attempt(() => encodeOperandFilter(scan, operands, frameOf(FOLD_CONTEXT)));
  if (encoded === undefined) return undefined;
  const terms: Term[] = [];
  const places: number[] = [];
  for (const [slot, place] of encoded.places.entries()) {
    const term = termOf(table, must(index.columns[place]), slot);
    if (term === undefined) continue;
    terms.push(term);
    places.push(place);
  }
  const shape = shapeText({ keyColumns: [], terms } satisfies ExclusionShape);
  return { shape, places, rowFilter: encoded.bytes };
}

function operandOf(table: TableDescriptor, column: IndexColumn): Scalar {
  const sql = column.expression?.sql;
  if (sql !== undefined)
    return overOrdinals(bindValue(table, parseExpression(sql), sql, 'index expressions'));
  const id = ordinalOf(table, column.columnId);
  return { kind: 'column', type: indexedType(table, column), id, name: '', position: -1 };
}

function overOrdinals(bound: BoundOverRow): Scalar {
  const ids = bound.target.scan.columns.map(({ id }) => id);
  return rewriteScalar(overStoredColumns(bound), (part) =>
    part.kind === 'column' ? { ...part, id: ids.indexOf(part.id) } : undefined,
  );
}

function termOf(table: TableDescriptor, column: IndexColumn, slot: number): Term | undefined {
  const type = portableType(indexedType(table, column));
  return type && { ...type, symbol: must(column.exclusion).operator, slot };
}

/** The collations of an exclusion constraint are deterministic, so neither its keys nor its operators depend on them. */
function portableType(given: SqlType): PortableType | undefined {
  const type = storedType(withoutCollation(withoutDomain(given)));
  const { name, enumeration } = type;
  const isUserRange = (name === 'range' || name === 'multirange') && enumeration !== undefined;
  const portable: PortableType = isUserRange
    ? { type: boundTypeOf(type), userRange: name }
    : { type };
  return attempt(() => shapeText(portable)) === undefined ? undefined : portable;
}
