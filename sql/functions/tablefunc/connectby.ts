/**
 * Implements tablefunc's `connectby`, which walks a hierarchy stored in a table. The walk is depth-first from a start
 * row, and runs one query per row to find its children.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { RecordField } from '../../types/sql-type.ts';
import { INT4, TEXT } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { QueryingWork, WaitContext } from '../eval-context.ts';
import { quoteLiteral } from '../text/text-functions.ts';
import { isSameType, rowOfTexts, wrongColumns } from './text-rows.ts';
import type { ReadContext } from '../../types/format-context.ts';

type Fields = readonly RecordField[];

/** Arguments of `connectby`. The table and column names are SQL text, which is inserted into the query as is. */
export interface Tree {
  readonly table: string;
  readonly key: string;
  readonly parent: string;
  /** Column by which siblings are sorted. If it is set, the result has a serial number column. */
  readonly order: string | undefined;
  readonly start: string;
  /** Maximum depth, or 0 for no limit. */
  readonly depthMax: number;
  /** Separator for the keys in the branch path. If it is set, the result has a branch column. */
  readonly delimiter: string | undefined;
}

interface Node {
  readonly key: string;
  readonly parent: Node | undefined;
  readonly level: number;
}

export function connectBy(
  fields: Fields,
  tree: Tree,
  ctx: ReadContext & WaitContext,
): Iterable<Datum> {
  checkColumns(fields, tree);
  return rowsOf(
    fields,
    tree,
    ctx.withQueries(() => walk(fields, tree)),
    ctx,
  );
}

function* walk(fields: Fields, tree: Tree): QueryingWork<Node[]> {
  const { table, key, parent, order, depthMax } = tree;
  const found: Node[] = [];
  const waiting: Node[] = [{ key: tree.start, parent: undefined, level: 0 }];
  for (let node = waiting.pop(); node !== undefined; node = waiting.pop()) {
    found.push(node);
    if (depthMax > 0 && node.level >= depthMax) continue;
    const result = yield (
      `SELECT ${key}, ${parent} FROM ${table} WHERE ${parent} = ${quoteLiteral(node.key)}` +
      ` AND ${key} IS NOT NULL AND ${key} <> ${parent}${order === undefined ? '' : ` ORDER BY ${order}`}`
    );
    if (result.rows.length > 0) checkKeys(fields, result.columns);
    const above = new Set(result.rows.length > 0 ? branchOf(node) : []);
    for (const [child] of result.rows.toReversed()) {
      if (above.has(child ?? '')) {
        throw new SqlError(SQLSTATE.INVALID_RECURSION, 'infinite recursion detected');
      }
      waiting.push({ key: child ?? '', parent: node, level: node.level + 1 });
    }
  }
  return found;
}

function branchOf(last: Node): string[] {
  const keys: string[] = [];
  for (let node: Node | undefined = last; node !== undefined; node = node.parent)
    keys.push(node.key);
  return keys.reverse();
}

function* rowsOf(
  fields: Fields,
  { delimiter }: Tree,
  nodes: readonly Node[],
  ctx: ReadContext & WaitContext,
): Iterable<ArrayValue> {
  for (const [i, node] of nodes.entries()) {
    const branch = delimiter === undefined ? [] : [branchOf(node).join(delimiter)];
    const texts = [
      node.key,
      node.parent?.key ?? null,
      String(node.level),
      ...branch,
      String(i + 1),
    ];
    yield rowOfTexts(fields, texts, ctx);
  }
}

function checkColumns(fields: Fields, { order, delimiter }: Tree): void {
  const [key, parent, level, ...rest] = fields;
  const count = [order, delimiter].filter((each) => each !== undefined).length;
  if (key === undefined || parent === undefined || level === undefined || rest.length !== count) {
    throw wrongColumns('Query-specified return tuple has wrong number of columns.');
  }
  if (!isSameType(key, parent)) throw wrongColumns('First two columns must be the same type.');
  if (!isSameType(level, { type: INT4 })) throw wrongColumns('Third column must be type integer.');
  if (delimiter !== undefined && !isSameType(rest[0] ?? level, { type: TEXT })) {
    throw wrongColumns('Fourth column must be type text.');
  }
  if (order === undefined || isSameType(rest.at(-1) ?? level, { type: INT4 })) return;
  const place = delimiter === undefined ? 'fourth' : 'fifth';
  const message = `query-specified return tuple not valid for Connectby: ${place} column must be type integer`;
  throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

function checkKeys(fields: Fields, columns: Fields): void {
  for (const [i, what] of ['key', 'parent key'].entries()) {
    const [wanted, given] = [fields[i], columns[i]];
    if (wanted === undefined || given === undefined || isSameType(wanted, given)) continue;
    const [one, other] = [wanted, given].map(({ type }) => displayName(type));
    throw wrongColumns(
      `SQL ${what} field type ${one} does not match return ${what} field type ${other}.`,
    );
  }
}
