/**
 * Which defaults take numbers of which sequence. A default keeps the sequence by its full name, whatever was written, and
 * the sequence keeps the columns that have had such a default (`usedBy`): a few too many at times, so each is looked at.
 * A sequence that an earlier version made does not know its columns; then all tables are looked through.
 */
import type { Steps } from '../../src/base/steps.ts';
import { undefinedTable } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print.ts';
import {
  SEQUENCE_FUNCTIONS,
  fullName,
  regclassLiteral,
  relationOfText,
} from '../parser/relation-names.ts';
import type {
  ColumnDescriptor,
  SequenceDescriptor,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import type { Dependent } from './dependents.ts';
import type { SchemaEditor } from './schema-change.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';
import { mustNotNeed } from '../catalog/temporary/kept-apart.ts';

type RelationName = ReturnType<typeof relationOfText>;
type Text = Extract<Expr, { kind: 'string' }>;

/** A column whose default takes numbers of a sequence. */
export interface SequenceUser {
  readonly table: TableDescriptor;
  readonly column: ColumnDescriptor;
}

/** The default with full names, and the sequences it takes numbers of; 42P01 for one that is not there. */
export function* linkDefault(
  editor: SchemaEditor,
  expr: Expr,
): Steps<{ readonly expr: Expr; readonly sequences: readonly SequenceDescriptor[] }> {
  const names = new Map<Text, string>();
  const sequences: SequenceDescriptor[] = [];
  for (const text of textsIn(expr)) {
    const { schema, name } = relationOfText(text.value);
    const found = yield* editor.find({ schema, name, catalog: undefined, position: text.position });
    if (found === undefined) {
      editor.ports.at(text.position, () => {
        throw undefinedTable(text.value);
      });
    } else if (found.descriptor.kind === 'sequence') {
      names.set(text, fullName(found.descriptor));
      sequences.push(found.descriptor);
    }
  }
  const linked = names.size === 0 ? expr : (replaced(expr, names) as Expr);
  return { expr: yield* withQualifiedStrings(editor, linked), sequences };
}

/** The sequences of a stored default. The user has not written their names, and needs no USAGE on their schemas. */
export function* sequencesInDefault(editor: SchemaEditor, sql: string): Steps<readonly number[]> {
  const { catalog, searchPath } = editor.ports;
  const ids: number[] = [];
  for (const text of textsIn(parseExpression(sql))) {
    const { schema, name } = relationOfText(text.value);
    for (const each of schema === undefined ? searchPath : [schema]) {
      const entry = yield* catalog.nameInTxn(each, name);
      if (entry?.kind === 'sequence') ids.push(entry.id);
      if (entry !== undefined) break;
    }
  }
  return ids;
}

/** Adds the schema to the relations that a default or check names in strings, so that no search path changes them. */
export function* withQualifiedStrings(editor: SchemaEditor, expr: Expr): Steps<Expr> {
  const texts = new Set(textsIn(expr));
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

/** The columns whose defaults take numbers of the sequence. */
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
  // NB: a column whose type has changed is another one.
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

/** The default as what stands in the way of dropping the sequence. */
export function defaultOf(
  editor: SchemaEditor,
  { table, column }: SequenceUser,
  sequence: SequenceDescriptor,
): Dependent {
  return {
    what: `default value for column ${column.name} of table ${editor.shown(table)}`,
    on: `sequence ${editor.shown(sequence)}`,
    *drop(): Steps<void> {
      // NB: several columns of one table may take numbers of the sequence.
      const newest = yield* editor.ports.catalog.descriptorInTxn(table.id);
      const known = newest?.kind === 'table' ? newest : table;
      const builder = TableBuilder.change(known);
      const now = known.columns.find(({ id }) => id === column.id) ?? column;
      builder.replaceColumn({ ...now, defaultSql: undefined });
      yield* editor.writeTable(builder.finish());
    },
  };
}

/** Notes that a column's default has come to take numbers of the sequence. */
export function* addUse(
  editor: SchemaEditor,
  sequenceId: number,
  column: { readonly tableId: number; readonly columnId: number },
): Steps<void> {
  mustNotNeed(column.tableId, sequenceId);
  // Other sessions know nothing of a temporary table.
  if (isTemporaryId(column.tableId) && !isTemporaryId(sequenceId)) return;
  const sequence = yield* editor.ports.catalog.descriptorInTxn(sequenceId);
  if (sequence?.kind !== 'sequence') return;
  const { tableId, columnId } = column;
  // NB: of this table the catalog may not know yet.
  const here = (sequence.usedBy ?? []).filter((other) => other.tableId === tableId);
  if (here.some((other) => other.columnId === columnId)) return;
  const elsewhere = (yield* usersOf(editor, sequence))
    .filter(
      ({ table }) => table.id !== tableId && isTemporaryId(table.id) === isTemporaryId(tableId),
    )
    .map((user) => ({ tableId: user.table.id, columnId: user.column.id }));
  yield* editor.changeSequence(sequence, { usedBy: [...elsewhere, ...here, column] });
}

/** The sequence has another name: so have the defaults that take its numbers, but for those of one table. */
export function* renameInDefaults(
  editor: SchemaEditor,
  before: SequenceDescriptor,
  after: { readonly schema: string; readonly name: string },
  except: number | undefined,
): Steps<void> {
  for (const { table } of yield* usersOf(editor, before)) {
    // NB: several columns of one table may take its numbers: all of them are changed at once.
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
  const texts = textsIn(expr).filter((text) => isName(relationOfText(text.value), before));
  const names = new Map(texts.map((text) => [text, fullName(after)]));
  return { ...column, defaultSql: printExpression(replaced(expr, names) as Expr) };
}

/** A table with many serial columns is searched once for each of its sequences. */
const namesInDefaults = new WeakMap<ColumnDescriptor, readonly RelationName[]>();

function isUser(column: ColumnDescriptor, sequence: SequenceDescriptor): boolean {
  const { defaultSql } = column;
  if (defaultSql === undefined || !defaultSql.includes('val(')) return false;
  let names = namesInDefaults.get(column);
  if (names === undefined) {
    names = textsIn(parseExpression(defaultSql)).map(({ value }) => relationOfText(value));
    namesInDefaults.set(column, names);
  }
  return names.some((name) => isName(name, sequence));
}

/** Defaults of earlier versions may lack the schema. */
function isName({ schema, name }: RelationName, sequence: SequenceDescriptor): boolean {
  return name === sequence.name && (schema ?? sequence.schema) === sequence.schema;
}

/** The strings that name sequences in calls of nextval() and its kin. */
function textsIn(expr: Expr): Text[] {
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

/** `'s'::regclass` is what dumps and drivers write. */
function sequenceArgument(arg: Expr): Expr {
  return arg.kind === 'cast' && arg.type.name === 'regclass' ? arg.operand : arg;
}

/** The tree with other strings. A cast around one of them goes: the name says all there is to say. */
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
