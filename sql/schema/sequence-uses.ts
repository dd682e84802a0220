/**
 * Tracks which column defaults use which sequences.
 *
 * A stored default refers to a sequence by its qualified name, however the user wrote it. The sequence lists the
 * columns that have had such a default in `usedBy`. That list may contain stale entries, so each one is verified. A
 * sequence created by an earlier version has no list, and all tables are searched instead.
 */
import type { Steps } from '../../src/base/steps.ts';
import { undefinedTable } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print/print.ts';
import {
  SEQUENCE_FUNCTIONS,
  fullName,
  plainName,
  regclassLiteral,
  relationOfText,
} from '../parser/names/relation-names.ts';
import type {
  ColumnDescriptor,
  SequenceDescriptor,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import type { Dependent } from './dependents.ts';
import type { SchemaEditor } from './schema-change.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';
import { rejectTemporaryDependency } from '../catalog/temporary/temporary-checks.ts';

type RelationName = ReturnType<typeof relationOfText>;
type Text = Extract<Expr, { kind: 'string' }>;

/** A column whose default uses a sequence. */
export interface SequenceUser {
  readonly table: TableDescriptor;
  readonly column: ColumnDescriptor;
}

/**
 * Qualifies the relation names in a default expression, and returns it with the sequences that it uses. Fails with
 * 42P01 if a sequence does not exist.
 */
export function* linkDefault(
  editor: SchemaEditor,
  expr: Expr,
): Steps<{ readonly expr: Expr; readonly sequences: readonly SequenceDescriptor[] }> {
  const names = new Map<Text, string>();
  const sequences: SequenceDescriptor[] = [];
  for (const text of sequenceLiteralsIn(expr)) {
    const { schema, name } = relationOfText(text.value);
    const found = yield* editor.find({ schema, name, catalog: undefined, position: text.position });
    if (found === undefined) {
      editor.ports.at(text.position, () => {
        throw undefinedTable(plainName(text.value));
      });
    } else if (found.descriptor.kind === 'sequence') {
      names.set(text, fullName(found.descriptor));
      sequences.push(found.descriptor);
    }
  }
  const linked = names.size === 0 ? expr : (replaced(expr, names) as Expr);
  return { expr: yield* withQualifiedStrings(editor, linked), sequences };
}

/**
 * Returns the ids of the sequences that a stored default uses. The user did not write these names, so USAGE on their
 * schemas is not required.
 */
export function* sequencesInDefault(editor: SchemaEditor, sql: string): Steps<readonly number[]> {
  const { catalog, searchPath } = editor.ports;
  const ids: number[] = [];
  for (const text of sequenceLiteralsIn(parseExpression(sql))) {
    const { schema, name } = relationOfText(text.value);
    for (const each of schema === undefined ? searchPath : [schema]) {
      const entry = yield* catalog.nameInTxn(each, name);
      if (entry?.kind === 'sequence') ids.push(entry.id);
      if (entry !== undefined) break;
    }
  }
  return ids;
}

/**
 * Schema-qualifies the relations that a default or check names in string literals, so that their meaning does not
 * depend on the search path.
 */
export function* withQualifiedStrings(editor: SchemaEditor, expr: Expr): Steps<Expr> {
  const texts = new Set(sequenceLiteralsIn(expr));
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return;
    const literal = regclassLiteral(node);
    if (literal !== undefined && !/^(\d+|-)$/.test(literal.value)) texts.add(literal);
    Object.values(node).forEach(visit);
  };
  visit(expr);
  const names = new Map<unknown, string>();
  for (const text of texts) {
    const { schema, name } = relationOfText(text.value);
    const found = yield* editor.find({ schema, name, catalog: undefined, position: text.position });
    if (found !== undefined) names.set(text, fullName({ schema: found.schema, name }));
  }
  const qualified = (node: unknown): unknown => {
    if (Array.isArray(node)) return node.map(qualified);
    if (typeof node !== 'object' || node === null) return node;
    if (names.has(node)) return { ...node, value: names.get(node) };
    return Object.fromEntries(Object.entries(node).map(([key, part]) => [key, qualified(part)]));
  };
  return names.size === 0 ? expr : (qualified(expr) as Expr);
}

/** Returns the columns whose defaults use the sequence. */
export function* usersOf(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
): Steps<readonly SequenceUser[]> {
  const { catalog } = editor.ports;
  const users: SequenceUser[] = [];
  if (sequence.usedBy === undefined) {
    for (const table of yield* catalog.all()) {
      if (table.kind !== 'table') continue;
      for (const column of table.columns) {
        if (isUser(column, sequence)) users.push({ table, column });
      }
    }
    return users;
  }
  // `usedBy` omits the session's temporary tables, so they are added here. All columns of each table are checked,
  // because a type change can give a column a new id.
  const own = catalog.temporary?.tables().map(({ id }) => id) ?? [];
  for (const tableId of new Set([...sequence.usedBy.map((column) => column.tableId), ...own])) {
    const table = yield* catalog.descriptorInTxn(tableId);
    if (table?.kind !== 'table') continue;
    for (const column of table.columns) {
      if (isUser(column, sequence)) users.push({ table, column });
    }
  }
  return users;
}

/** Describes a column default as a dependent of the sequence, for DROP SEQUENCE. */
export function defaultAsDependent(
  editor: SchemaEditor,
  { table, column }: SequenceUser,
  sequence: SequenceDescriptor,
): Dependent {
  return {
    what: `default value for column ${column.name} of table ${editor.displayName(table)}`,
    on: `sequence ${editor.displayName(sequence)}`,
    *drop(): Steps<void> {
      // Read the table again: another of its columns may use the sequence, and may have lost its default already.
      const newest = yield* editor.ports.catalog.descriptorInTxn(table.id);
      const known = newest?.kind === 'table' ? newest : table;
      const builder = TableBuilder.change(known);
      const now = known.columns.find(({ id }) => id === column.id) ?? column;
      builder.replaceColumn({ ...now, defaultSql: undefined });
      yield* editor.writeTable(builder.finish());
    },
  };
}

/** Records in the sequence's `usedBy` list that a column's default now uses it. */
export function* addUse(
  editor: SchemaEditor,
  sequenceId: number,
  column: { readonly tableId: number; readonly columnId: number },
): Steps<void> {
  rejectTemporaryDependency(column.tableId, sequenceId);
  // A temporary table is invisible to other sessions, so a permanent sequence must not list it.
  if (isTemporaryId(column.tableId) && !isTemporaryId(sequenceId)) return;
  const sequence = yield* editor.ports.catalog.descriptorInTxn(sequenceId);
  if (sequence?.kind !== 'sequence') return;
  const { tableId, columnId } = column;
  // The table may not be in the catalog yet, so its existing entries are kept without being verified.
  const here = (sequence.usedBy ?? []).filter((other) => other.tableId === tableId);
  if (here.some((other) => other.columnId === columnId)) return;
  const elsewhere = (yield* usersOf(editor, sequence))
    .filter(
      ({ table }) => table.id !== tableId && isTemporaryId(table.id) === isTemporaryId(tableId),
    )
    .map((user) => ({ tableId: user.table.id, columnId: user.column.id }));
  yield* editor.changeSequence(sequence, { usedBy: [...elsewhere, ...here, column] });
}

/** Rewrites the defaults that use a renamed sequence, in all tables other than `except`. */
export function* renameInDefaults(
  editor: SchemaEditor,
  before: SequenceDescriptor,
  after: { readonly schema: string; readonly name: string },
  except: number | undefined,
): Steps<void> {
  for (const { table } of yield* usersOf(editor, before)) {
    // Several columns of a table may use the sequence. The first visit rewrites them all, and later visits see a newer
    // version and skip the table.
    const newest = yield* editor.ports.catalog.descriptorInTxn(table.id);
    if (newest?.kind !== 'table' || newest.version !== table.version || table.id === except)
      continue;
    const builder = TableBuilder.change(newest);
    for (const column of newest.columns) {
      builder.replaceColumn(renamedDefault(column, before, after));
    }
    yield* editor.writeTable(builder.finish());
  }
}

export function renamedDefault(
  column: ColumnDescriptor,
  before: SequenceDescriptor,
  after: { readonly schema: string; readonly name: string },
): ColumnDescriptor {
  if (!isUser(column, before)) return column;
  const expr = parseExpression(column.defaultSql ?? '');
  const texts = sequenceLiteralsIn(expr).filter((text) =>
    isName(relationOfText(text.value), before),
  );
  const names = new Map(texts.map((text) => [text, fullName(after)]));
  return { ...column, defaultSql: printExpression(replaced(expr, names) as Expr) };
}

/**
 * Caches the sequence names in each column's default. Without it, a table with many serial columns would have all its
 * defaults parsed once per sequence.
 */
const namesInDefaults = new WeakMap<ColumnDescriptor, readonly RelationName[]>();

function isUser(column: ColumnDescriptor, sequence: SequenceDescriptor): boolean {
  const { defaultSql } = column;
  if (defaultSql === undefined || !defaultSql.includes('val(')) return false;
  let names = namesInDefaults.get(column);
  if (names === undefined) {
    names = sequenceLiteralsIn(parseExpression(defaultSql)).map(({ value }) =>
      relationOfText(value),
    );
    namesInDefaults.set(column, names);
  }
  return names.some((name) => isName(name, sequence));
}

/** Returns whether the name refers to the sequence. Defaults stored by earlier versions may lack the schema. */
function isName({ schema, name }: RelationName, sequence: SequenceDescriptor): boolean {
  return name === sequence.name && (schema ?? sequence.schema) === sequence.schema;
}

/** Returns the string literals that name sequences in calls of `nextval()` and the other sequence functions. */
function sequenceLiteralsIn(expr: Expr): Text[] {
  const found: Text[] = [];
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return;
    const { kind, name, args } = node as Partial<Extract<Expr, { kind: 'function call' }>>;
    const first = args?.[0];
    if (kind === 'function call' && SEQUENCE_FUNCTIONS.has(name ?? '') && first !== undefined) {
      const text = sequenceArgument(first);
      if (text.kind === 'string') found.push(text);
    }
    Object.values(node).forEach(visit);
  };
  visit(expr);
  return found;
}

/** Strips the cast from `'s'::regclass`, which is the form that dumps and drivers write. */
function sequenceArgument(arg: Expr): Expr {
  return arg.kind === 'cast' && arg.type.name === 'regclass' ? arg.operand : arg;
}

/**
 * Returns a copy of the syntax tree with the string literals in `names` replaced. A `regclass` cast around a replaced
 * literal is redundant and is dropped.
 */
function replaced(node: unknown, names: ReadonlyMap<Text, string>): unknown {
  if (Array.isArray(node)) return node.map((each) => replaced(each, names));
  if (typeof node !== 'object' || node === null) return node;
  const text = sequenceArgument(node as Expr) as Text;
  const name = names.get(text);
  if (name !== undefined) return { ...text, value: name };
  return Object.fromEntries(
    Object.entries(node).map(([key, value]) => [key, replaced(value, names)]),
  );
}
