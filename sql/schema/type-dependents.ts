/**
 * Finds the objects that depend on a type, or on a table's row type, for DROP ... CASCADE: columns, attributes, domains
 * and stored expressions.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { isSignature } from '../catalog/called-routines.ts';
import type { Descriptor, TableDescriptor, TypeDescriptor } from '../catalog/descriptors.ts';
import { typeOf } from '../catalog/descriptors.ts';
import { typesOfIndex, typesOfPartitionKey } from '../catalog/embedded-types.ts';
import { usesColumn } from '../catalog/index-parts.ts';
import { keyName } from '../catalog/namespaces.ts';
import { indexOfKey } from '../catalog/partition-map.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { materializedOf } from '../catalog/table-kinds.ts';
import { writtenType } from '../catalog/type-names.ts';
import { parseExpression } from '../parser/parse.ts';
import type { SqlType } from '../types/sql-type.ts';
import { displayName } from '../types/sql-type.ts';
import { userTypeName, namedPart } from '../types/user-types.ts';
import { dropColumn } from './dependent-columns.ts';
import type { Dependent } from './dependents.ts';
import { dropOneIndex } from './drop-index.ts';
import { multirangeOfType } from './range-types.ts';
import { callersOf } from './routines/routine-callers.ts';
import { describeRoutine } from './routines/stored-routines.ts';
import type { SchemaEditor } from './schema-change.ts';
import { descriptorsEmbedding, propagateTypeChange } from './type-propagation.ts';
import { readersAsDependents } from './view-changes.ts';

/** Returns the objects that depend on the type. Skips those in `gone`, which are being dropped anyway. */
export function* dependentsOf(
  editor: SchemaEditor,
  type: TypeDescriptor,
  gone: ReadonlySet<number> = new Set(),
): Steps<readonly Dependent[]> {
  const on = `type ${typeDisplayName(editor, typeOf(type))}`;
  // Views are listed before columns, so a view that also reads such a column is dropped before the column is.
  const views = yield* readersAsDependents(editor, type, on, gone);
  const multirange = yield* multirangeOfType(editor, type);
  const others = multirange === undefined ? [] : yield* dependentsOf(editor, multirange, gone);
  return [...others, ...views, ...(yield* usersAsDependents(editor, type, gone))];
}

export function* usersAsDependents(
  editor: SchemaEditor,
  held: Descriptor,
  gone: ReadonlySet<number>,
): Steps<readonly Dependent[]> {
  const found: Dependent[] = [];
  const meant: DescribeIfUsed = (types = []) => {
    if (held.kind === 'routine') {
      const isCalled = types.some((each) => isSignature(each) && each.routine.id === held.id);
      return isCalled ? describeRoutine(editor, held) : undefined;
    }
    const type = types.find((each) => userTypeName(namedPart(each))?.oid === held.id);
    return type && `type ${typeDisplayName(editor, type)}`;
  };
  const holders =
    held.kind === 'routine' ? callersOf(editor, held) : descriptorsEmbedding(editor, held);
  for (const holder of yield* holders) {
    if (gone.has(holder.id) || holder.id === held.id) continue;
    if (holder.kind === 'table') found.push(...partsOfTable(editor, holder, meant));
    if (holder.kind !== 'type') continue;
    const { base, defaultTypes = [] } = holder.domain ?? {};
    const on = base && meant([base, ...defaultTypes]);
    if (on === undefined) {
      found.push(...partsOfType(editor, holder, meant));
      continue;
    }
    const what = `type ${typeDisplayName(editor, typeOf(holder))}`;
    found.push({ what, on, drop: () => dropType(editor, holder) });
    found.push(...(yield* dependentsOf(editor, holder, gone)));
  }
  return found;
}

/**
 * Searches `types` for the object being dropped, or an array of it. Returns its description for messages, such as `type
 * t`, or undefined if it is absent.
 */
type DescribeIfUsed = (types: readonly SqlType[] | undefined) => string | undefined;

function partsOfTable(
  editor: SchemaEditor,
  table: TableDescriptor,
  meant: DescribeIfUsed,
): Dependent[] {
  const found: Dependent[] = [];
  const of = `table ${editor.displayName(table)}`;
  const key = table.family?.key;
  const keyColumns = table.columns.filter((each) => key && usesColumn(indexOfKey(key), each));
  const onByKey = meant([...keyColumns.map(({ type }) => type), ...typesOfPartitionKey(table)]);
  if (onByKey !== undefined) {
    return [{ what: of, on: onByKey, drop: () => editor.ports.dropWithDependents(editor, table) }];
  }
  const changing = (change: (builder: TableBuilder) => void): Dependent['drop'] => {
    return () => changeTable(editor, table.id, change);
  };
  const staying = table.columns.filter(({ type }) => meant([type]) === undefined);
  for (const { id, name, type, defaultTypes, generatedSql } of table.columns.toReversed()) {
    const isView = materializedOf(table) !== undefined;
    const what = `column ${name} of ${isView ? `materialized view ${editor.displayName(table)}` : of}`;
    const onByDefault = meant(defaultTypes);
    const on = meant([type]) ?? (generatedSql === undefined ? undefined : onByDefault);
    if (on !== undefined) found.push({ what, on, drop: () => dropColumn(editor, table, name) });
    if (on !== undefined || onByDefault === undefined) continue;
    const drop = changing((builder) => {
      const column = builder.columns.find((other) => other.id === id);
      if (column === undefined) return;
      builder.replaceColumn({ ...column, defaultSql: undefined, defaultTypes: undefined });
    });
    found.push({ what: `default value for ${what}`, on: onByDefault, drop });
  }
  for (const { name, types, sql } of table.checks) {
    const on = meant(types);
    const columns = editor.ports.expressions.columnsOf(parseExpression(sql));
    const stays = columns.every((column) => staying.some((each) => each.name === column));
    if (on === undefined || !stays) continue;
    const drop = changing((builder) => {
      builder.checks = builder.checks.filter((check) => check.name !== name);
    });
    found.push({ what: `constraint ${name} on ${of}`, on, drop });
  }
  for (const index of table.indexes) {
    const on = meant(typesOfIndex(index));
    const what = index.isConstraint ? `constraint ${index.name} on ${of}` : `index ${index.name}`;
    if (on !== undefined)
      found.push({ what, on, drop: () => dropOneIndex(editor, table, index, true) });
  }
  return found;
}

function* changeTable(
  editor: SchemaEditor,
  id: number,
  change: (builder: TableBuilder) => void,
): Steps<void> {
  const table = yield* editor.ports.catalog.descriptorInTxn(id);
  if (table?.kind !== 'table') return;
  const builder = TableBuilder.change(table);
  change(builder);
  yield* editor.writeTable(builder.finish());
}

function partsOfType(
  editor: SchemaEditor,
  type: TypeDescriptor,
  meant: DescribeIfUsed,
): Dependent[] {
  const { attributes = [], domain } = type;
  const parts = [
    ...attributes.toReversed().map(({ id, name, type: own }) => {
      const what = `column ${name} of composite type ${editor.displayName(type)}`;
      return { id, what, on: meant([own]) };
    }),
    ...(domain?.checks ?? []).map(({ oid, name, types }) => {
      return { id: oid, what: `constraint ${name}`, on: meant(types) };
    }),
  ];
  return parts.flatMap(({ id, what, on }) => {
    return on === undefined ? [] : [{ what, on, drop: () => dropPart(editor, type.id, id) }];
  });
}

/**
 * Drops an attribute of a composite type or a constraint of a domain. `part` is the attribute's id or the constraint's
 * OID.
 */
function* dropPart(editor: SchemaEditor, typeId: number, part: number): Steps<void> {
  const type = yield* editor.ports.catalog.descriptorInTxn(typeId);
  if (type?.kind !== 'type') return;
  const { domain, attributes, version } = type;
  yield* editor.writeType({
    ...type,
    domain: domain && { ...domain, checks: domain.checks.filter(({ oid }) => oid !== part) },
    attributes: attributes?.filter(({ id }) => id !== part),
    version: version + 1,
  });
}

/** Returns a type's name for use in messages. The name is qualified if its schema is not on the search path. */
export function typeDisplayName(editor: SchemaEditor, type: SqlType): string {
  const { schema = '' } = userTypeName(namedPart(type)) ?? {};
  return editor.ports.searchPath.includes(schema) ? displayName(type) : writtenType(type);
}

export function* dropType(editor: SchemaEditor, { id }: TypeDescriptor): Steps<void> {
  const { catalog, txn, lock } = editor.ports;
  const type = yield* catalog.descriptorInTxn(id);
  if (type?.kind !== 'type') return;
  yield* wait(txn.bumpFence({ tableId: id, version: 0, keepsReads: false }, lock));
  yield* catalog.removeName(type.schema, keyName('type', type.name));
  yield* catalog.remove(id);
  yield* propagateTypeChange(editor, type, undefined);
  const multirange = yield* multirangeOfType(editor, type);
  if (multirange !== undefined) yield* dropType(editor, multirange);
}
