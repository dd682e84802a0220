/**
 * Propagates a type change to the descriptors that embed the type.
 *
 * A descriptor embeds a copy of each user-defined type that it needs (types/user-types.ts). Changing a type, or the
 * columns of a table that is used as a row type, therefore rewrites all those descriptors. Their schema fences then
 * stop any transaction that still uses the old definition. No row is rewritten, because stored values refer to enum
 * labels by rank and to fields by id. Index expressions may have to be computed again (computed-keys.ts).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { QueryNotes } from '../../binder/queries/query-notes.ts';
import type { CatalogNames } from '../../catalog/catalog-names.ts';
import type { Address } from '../../catalog/dependencies.ts';
import type { Descriptor, Ownable, TableDescriptor } from '../../catalog/descriptors.ts';
import { isOwnable, typeOf } from '../../catalog/descriptors.ts';
import { parseKeyName } from '../../catalog/namespaces.ts';
import { kindOf } from '../../catalog/tables/table-kinds.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { defaultAfter, typesAfter } from '../../plan/domain-expressions.ts';
import { withLabelsRenamed } from '../../plan/renamed-types.ts';
import type { Embedded, RecordField, SqlType } from '../../types/sql-type.ts';
import { recordOf, typeOid } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import {
  embedsType,
  hasCollatedFields,
  isType,
  keepsLabels,
  mapFields,
  partsOf,
  userTypeName,
} from '../../types/user-types.ts';
import { descriptorsEmbedding, descriptorsReferring } from '../../ddl/dependency-graph.ts';
import { bindInTxn } from '../../ddl/names/names-in-txn.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { StoredText } from '../../plan/stored-texts.ts';
import { mapStoredSql, tryBind, withoutInheritance } from '../../plan/stored-texts.ts';
import { replaceStoredSql } from '../stored-sql.ts';
import { isSameColumnType } from '../table/partitions/inheritance-rules.ts';
import { changeTable, tableWithId } from '../table/partitions/inheritance-links.ts';
import { recomputeKeys, visibleChange } from './computed-keys.ts';

/**
 * Limits on the nesting depth of a type and on the total number of types within it. A type is stored in full in every
 * descriptor that embeds it.
 */
const DEPTH_MAX = 32;
const PARTS_MAX = 20_000;

/**
 * Editors that are propagating a type change right now. One pass rewrites all affected descriptors, so those writes
 * must not start another propagation.
 */
const propagating = new WeakSet<SchemaEditor>();

/**
 * Updates the descriptors that embed a table, view or type after it has been written. `before` is undefined if it was
 * created.
 */
export function* propagateTypeChange(
  editor: SchemaEditor,
  before: Descriptor | undefined,
  after: Descriptor,
): Steps<void> {
  const [old, now] = [typeOfDescriptor(before), typeOfDescriptor(after)];
  if (now !== undefined) checkTypeComplexity(now);

  if (old === undefined || now === undefined) return;
  if (propagating.has(editor) || JSON.stringify(old) === JSON.stringify(now)) return;
  const holders = yield* descriptorsEmbedding(editor, after);
  refuseForStoredValues(holders, old, after);
  const readers = keepsLabels(old, now) ? [] : yield* readersOf(editor, [after, ...holders]);
  propagating.add(editor);
  try {
    yield* rewriteStoredSql(editor, readers, must(before), now);
    for (const { id } of holders)
      yield* replaceEmbeddedType(editor, must(yield* editor.catalog.descriptorInTxn(id)), old, now);
  } finally {
    propagating.delete(editor);
  }
  for (const id of readers) yield* checkStoredSql(editor, id, now);
  const change = visibleChange(old, now);
  if (change === undefined) return;
  // An altered table recomputes its own keys later, when its rows have been rewritten (alteration.ts).
  for (const holder of holders)
    if (holder.kind === 'table' && holder.id !== after.id)
      yield* recomputeKeys(editor, yield* tableWithId(editor, holder.id), change);
}

function checkTypeComplexity(type: SqlType): void {
  let count = 0;
  const visit = (part: Embedded, depth: number): void => {
    if (depth > 0 && isType(part) && userTypeName(part)?.oid === typeOid(type)) {
      const message = `composite type ${displayName(type)} cannot be made a member of itself`;
      throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
    }
    if (depth > DEPTH_MAX || ++count > PARTS_MAX) {
      const message = `type ${displayName(type)} contains too many nested types`;
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, {
        detail: `Types can be nested at most ${DEPTH_MAX} levels deep, with at most ${PARTS_MAX} nested types in total.`,
      });
    }
    for (const inner of partsOf(part)) visit(inner, depth + 1);
  };
  visit(type, 0);
}

/**
 * Rejects changes to a composite or row type that stored data cannot follow. Stored values keep their old field types,
 * and cannot receive the default of a new field. Index keys encode all fields, so an indexed type cannot lose a field
 * or have a collated one.
 */
function refuseForStoredValues(
  holders: readonly Descriptor[],
  old: SqlType,
  held: Descriptor,
): void {
  if (old.domain !== undefined || old.fields === undefined) return;
  const had = old.fields;
  const has = typeOfDescriptor(held)?.fields ?? [];
  const isFilled = (id: number | undefined): boolean =>
    held.kind === 'table' &&
    held.columns.some((each) => each.id === id && each.defaultSql !== undefined);
  const isConverted = has.some(({ id, name, type }) => {
    // Converting a column's type gives it a new id, so the old column is also looked up by name.
    const before = held.kind === 'table' ? had.find((field) => field.name === name) : undefined;
    const was = had.find((field) => field.id === id) ?? before;
    return was === undefined ? isFilled(id) : was.id !== id || !isSameColumnType(was.type, type);
  });
  const isGone = ({ id }: RecordField): boolean => has.every((field) => field.id !== id);
  const hasCollation = hasCollatedFields(recordOf(has));
  for (const table of holders) {
    if (table.kind !== 'table') continue;
    const column = table.columns.findLast(({ type }) => embedsType(type, held.id));
    if (column !== undefined && isConverted) {
      const uses = held.kind === 'type' ? 'it' : 'its row type';
      const place = `column "${table.name}.${column.name}" uses ${uses}`;
      throw notSupported(`cannot alter ${held.kind} "${held.name}" because ${place}`);
    }
    const index = had.some(isGone) || hasCollation ? indexOver(table, held.id) : undefined;
    if (index === undefined) continue;
    const message = `cannot alter ${held.kind} "${held.name}" because index "${index}" uses it`;
    throw notSupported(message, 'Drop the index, and create it again afterwards.');
  }
}

function indexOver({ primary, indexes, columns }: TableDescriptor, id: number): string | undefined {
  return [primary, ...indexes].find((index) =>
    index.columns.some(({ columnId, expression }) => {
      const type = expression?.type ?? columns.find((column) => column.id === columnId)?.type;
      return type !== undefined && embedsType(type, id);
    }),
  )?.name;
}

function* replaceEmbeddedType(
  editor: SchemaEditor,
  holder: Descriptor,
  old: SqlType,
  now: SqlType,
): Steps<void> {
  const version = holder.version + 1;
  const { expressions } = editor.ports;
  if (holder.kind === 'table') {
    // The holder may be the table whose ALTER TABLE has changed the type, by a cascade.
    yield* changeTable(editor, holder.id, (builder) => {
      const { columns, checks, indexes, family } = expressions.withType(builder.finish(), old, now);
      builder.columns = [...columns];
      builder.checks = [...checks];
      builder.indexes = [...indexes];
      builder.family = family;
      checkStillBinds(editor, holder, old, () => expressions.withType(builder.finish(), now, now));
    });
  } else if (holder.kind === 'view') {
    const typeAfter = typesAfter(old, now);
    const columns = holder.columns.map((column) => ({
      ...column,
      type: typeAfter(column.type),
      defaultSql: column.defaultSql && defaultAfter(column.defaultSql, [column.type], old, now),
    }));
    yield* editor.write({ ...holder, columns, version });
  } else if (holder.kind === 'type') {
    const typeAfter = typesAfter(old, now);
    const changed = typeAfter(typeOf(holder));
    checkStillBinds(editor, holder, old, () => typesAfter(now, now)(changed));
    const { domain } = changed;
    const attributes = holder.attributes && mapFields(holder.attributes, typeAfter);
    yield* editor.write({ ...holder, domain, attributes, version });
  }
}

/**
 * Checks that stored expressions still bind after a type change. They are stored as SQL text, which cannot follow every
 * change.
 */
function checkStillBinds(
  editor: SchemaEditor,
  user: Descriptor,
  type: SqlType,
  bind: () => void,
): void {
  try {
    bind();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const what = `an expression of ${kindOf(user)} ${editor.displayName(user)}`;
    throw notSupported(
      `cannot alter type ${displayName(type)} in this way because ${what} uses it`,
      'Drop the object that contains the expression, and create it again afterwards.',
    ).with({ detail: `It would fail with: ${error.message}` });
  }
}

const READERS: ReadonlySet<Address['kind']> = new Set(['rule', 'policy', 'trigger', 'routine']);

/** Returns the ids of the descriptors whose stored SQL may contain values of the objects' types. */
function* readersOf(editor: SchemaEditor, objects: readonly Descriptor[]): Steps<number[]> {
  const ids = new Set<number>();
  for (const { id } of objects) {
    for (const reader of yield* descriptorsReferring(editor, id, ({ from }) =>
      READERS.has(from.kind),
    ))
      ids.add(reader.id);
  }
  return [...ids];
}

/** Replaces each stored text of a descriptor that involves a user-defined type with the result of `change`. */
function* mapTypedSql(
  editor: SchemaEditor,
  id: number,
  change: (text: StoredText, names: CatalogNames, reader: Ownable) => string,
  replace: (found: Descriptor) => Descriptor,
): Steps<void> {
  const reader = yield* editor.catalog.descriptorInTxn(id);
  if (reader === undefined || !isOwnable(reader)) return;
  const hasTypes = ({ uses }: StoredText): boolean =>
    uses.some(({ name }) => parseKeyName(name).namespace === 'type');
  const { bound } = yield* bindInTxn(
    editor,
    (names) =>
      mapStoredSql(reader, (text) => (hasTypes(text) ? { sql: change(text, names, reader) } : {})),
    (found) => withoutInheritance(replace(found)),
  );
  yield* replaceStoredSql(editor, reader, bound);
}

/**
 * Rewrites the enum labels, row literals and field names in the stored SQL of descriptors for a changed type. All texts
 * are bound before any is written, because a text may read a view that is rewritten too.
 */
function* rewriteStoredSql(
  editor: SchemaEditor,
  ids: readonly number[],
  before: Descriptor,
  now: SqlType,
): Steps<void> {
  const old = must(typeOfDescriptor(before));
  const rewritten = new Map<string, string>();
  const collect = (text: StoredText, names: CatalogNames, { id }: Ownable): string => {
    const ctx = tryBind(text, names);
    if (ctx !== undefined)
      rewritten.set(
        `${id} ${text.sql}`,
        text.rewritten((tree) => withLabelsRenamed(tree, ctx, old, now)),
      );
    return text.sql;
  };
  const apply = ({ sql }: StoredText, _: CatalogNames, { id }: Ownable): string =>
    rewritten.get(`${id} ${sql}`) ?? sql;
  for (const change of [collect, apply]) {
    for (const id of ids)
      yield* mapTypedSql(editor, id, change, (found) => (found.id === before.id ? before : found));
  }
}

function* checkStoredSql(editor: SchemaEditor, id: number, type: SqlType): Steps<void> {
  const check = (text: StoredText, names: CatalogNames, reader: Ownable): string => {
    checkStillBinds(editor, reader, type, () => text.bind(names, new QueryNotes()));
    return text.sql;
  };
  yield* mapTypedSql(editor, id, check, (found) => found);
}
