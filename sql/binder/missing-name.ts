/**
 * Builds errors for unresolved table and column names. Hints suggest what the user may have meant: a table that is out
 * of scope, a table's alias, or a column with a similar name.
 */
import { ROW_REVISION, SYSTEM_COLUMNS } from '../catalog/catalog-names.ts';
import type { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { BindContext } from './bind-context.ts';
import type { ScopeTable } from './scope.ts';
import { editDistance } from '../../base/similar-words.ts';

/**
 * The tables known at one point of a query. `visible` tables can be referenced there. `hidden` ones belong to the
 * statement but cannot.
 */
export interface KnownTables {
  readonly visible: readonly ScopeTable[];
  readonly hidden: readonly ScopeTable[];
}

/** Maximum edit distance for a suggested name. */
const EDITS_MAX = 3;
const REVISION_HINT =
  'Only queries and data-modifying statements can use row_revision, and only on permanent tables.';

export function missingTable(
  ctx: BindContext,
  { alias, schema }: { readonly alias: string; readonly schema: string | undefined },
  { visible, hidden }: KnownTables,
  position: number,
): SqlError {
  const renamed = visible.find((table) => {
    const isInSchema = schema === undefined || table.relation?.schema === schema;
    return isInSchema && table.alias !== alias && table.relation?.name === alias;
  });
  // A visible table with this alias can only have been missed because the reference named another schema.
  const isHidden = [...visible, ...hidden].some((table) => table.alias === alias);
  if (renamed === undefined && !isHidden) {
    const message = `missing FROM-clause entry for table "${alias}"`;
    return ctx.error(SQLSTATE.UNDEFINED_TABLE, message, position);
  }
  const message = `invalid reference to FROM-clause entry for table "${alias}"`;
  const hint =
    renamed === undefined
      ? `There is an entry for table "${alias}", but it cannot be referenced from this part of the query.`
      : `Perhaps you meant to reference the table alias "${renamed.alias}".`;
  return ctx.error(SQLSTATE.UNDEFINED_TABLE, message, position, { hint });
}

export function missingColumn(
  ctx: BindContext,
  { table, name }: { readonly table?: ScopeTable; readonly name: string },
  { visible, hidden }: KnownTables,
  position: number,
): SqlError {
  const isOfTable = (table === undefined ? visible : [table]).some(
    (each) => each.relation !== undefined,
  );
  if (isOfTable && SYSTEM_COLUMNS.has(name)) {
    return ctx.refused(`system column "${name}" is not supported`, position);
  }
  const shown = table === undefined ? `"${name}"` : `${table.alias}.${name}`;
  const hint =
    hiddenHint(name, table === undefined ? hidden : []) ??
    nearHint(name, table, visible) ??
    (name === ROW_REVISION ? REVISION_HINT : undefined);
  const fields = hint === undefined ? {} : { hint };
  return ctx.error(SQLSTATE.UNDEFINED_COLUMN, `column ${shown} does not exist`, position, fields);
}

function hiddenHint(name: string, hidden: readonly ScopeTable[]): string | undefined {
  const found = hidden.find((table) => table.columns.some((column) => column.name === name));
  if (found === undefined) return undefined;
  return (
    `There is a column named "${name}" in table "${found.alias}", ` +
    'but it cannot be referenced from this part of the query.'
  );
}

/** Suggests the one or two columns with the most similar names. If more are equally close, there is no hint. */
function nearHint(
  name: string,
  wanted: ScopeTable | undefined,
  tables: readonly ScopeTable[],
): string | undefined {
  let best = EDITS_MAX + 1;
  let found: string[] = [];
  for (const table of tables) {
    const elsewhere = wanted === undefined ? 0 : editDistance(wanted.alias, table.alias);
    for (const column of table.columns) {
      if (column.version !== undefined && table !== wanted) continue;
      const own = editDistance(name, column.name);
      if (own > Array.from(name).length / 2) continue;
      const distance = own + elsewhere;
      if (distance > best || distance > EDITS_MAX) continue;
      if (distance < best) found = [];
      best = distance;
      found.push(`"${table.alias}.${column.name}"`);
    }
  }
  if (found.length === 0 || found.length > 2) return undefined;
  return `Perhaps you meant to reference the column ${found.join(' or the column ')}.`;
}
