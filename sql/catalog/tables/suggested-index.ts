/**
 * An index that a table lacks. It is plain data without any constant of a statement, and nodes send it to each other.
 */
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { IndexDescriptor, TableDescriptor } from '../descriptors.ts';

export interface SuggestedKey {
  readonly columnId: number;
  /** The built-in functions that are applied to the column, innermost first, as in `lower(email)`. */
  readonly calls: readonly string[];
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
}

export interface SuggestedIndex {
  readonly tableId: number;
  readonly method: 'btree' | 'gin';
  readonly keys: readonly SuggestedKey[];
  /** The highest index id of the table when the suggestion was made. Later indexes may make it obsolete. */
  readonly lastIndexId: number;
}

export function ascendingKey(columnId: number, calls: readonly string[] = []): SuggestedKey {
  return { columnId, calls, isDescending: false, isNullsFirst: false };
}

export function suggestIndex(
  table: TableDescriptor,
  keys: readonly SuggestedKey[],
  method: SuggestedIndex['method'] = 'btree',
): SuggestedIndex {
  const lastIndexId = Math.max(table.primary.id, ...table.indexes.map(({ id }) => id));
  return { tableId: table.id, method, keys, lastIndexId };
}

/** Returns the key's column or expression as SQL, or undefined if the column has been dropped. */
export function keyExpression(
  table: TableDescriptor,
  { columnId, calls }: SuggestedKey,
): string | undefined {
  const column = table.columns.find(({ id }) => id === columnId);
  return column && calls.reduce((sql, name) => `${name}(${sql})`, quoteIdentifier(column.name));
}

/** Returns the part of CREATE INDEX after the table's name, or undefined if a column has been dropped. */
export function indexDefinition(
  table: TableDescriptor,
  { method, keys }: SuggestedIndex,
): string | undefined {
  const items: string[] = [];
  for (const key of keys) {
    const { isDescending, isNullsFirst } = key;
    const expression = keyExpression(table, key);
    if (expression === undefined) return undefined;
    const nulls = isNullsFirst === isDescending ? '' : ` NULLS ${isNullsFirst ? 'FIRST' : 'LAST'}`;
    items.push(`${expression}${isDescending ? ' DESC' : ''}${nulls}`);
  }
  return `${method === 'btree' ? '' : `USING ${method} `}(${items.join(', ')})`;
}

/**
 * Checks whether the table has gained an index that starts with one of the suggested keys. If that index turns out to
 * be insufficient, the statement's next execution makes a new suggestion.
 */
export function isSuperseded(table: TableDescriptor, suggested: SuggestedIndex): boolean {
  const serves = ({ id, columns: [first] }: IndexDescriptor): boolean =>
    id > suggested.lastIndexId &&
    suggested.keys.some(({ columnId, calls }) =>
      calls.length === 0 ? first?.columnId === columnId : first?.expression !== undefined,
    );
  return [table.primary, ...table.indexes].some(serves);
}
