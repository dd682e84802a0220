/**
 * CREATE VIEW. The catalog stores the query text together with the relations and columns that its names resolved to
 * (`ViewUse`). So the view is unaffected if an object with the same name is created later, or if an object that it
 * reads is renamed.
 */
import type { Steps } from '../../../base/steps.ts';
import { whyCheckOptionIsInvalid } from '../../binder/changes/view-writes.ts';
import { queryOf } from '../../binder/queries/views.ts';
import type { ViewColumn, ViewDescriptor, ViewUse } from '../../catalog/descriptors.ts';
import { BOOLEAN_VIEW_OPTIONS, booleanOf } from '../../catalog/tables/view-options.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { withNamesInTxn } from '../../ddl/names/names-in-txn.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { withGroupingKeys } from '../stored-sql.ts';
import { schemaOfNew } from '../../ddl/temporary-objects.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import { SqlError, notSupported, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CheckOption, CreateView } from '../../parser/ast/ast-schema.ts';
import type { FromItem, Query, SelectItem, SortItem } from '../../parser/ast/ast.ts';
import { printQuery } from '../../parser/print/print.ts';
import { hasFields, sameType } from '../../types/sql-type.ts';
import { formatType } from '../../types/type-registry.ts';
import { ownedByUser } from '../role/owners.ts';

export function* createView(editor: SchemaEditor, statement: CreateView): Steps<void> {
  const options = viewOptionsOf(statement);
  const { name } = statement;
  const query = statement.isRecursive ? recursive(statement) : statement.query;
  const { expressions } = editor.ports;
  const bound = yield* withNamesInTxn(editor, (names) => expressions.view(query, names));
  const readsOwn = bound.uses.some(({ relationId }) => isTemporaryId(relationId));
  if (readsOwn && !statement.isTemporary) {
    editor.ports.notice('00000', `view "${name.name}" will be a temporary view`);
  }
  const schema = yield* schemaOfNew(
    editor,
    name,
    statement.isTemporary || readsOwn ? 'temporary' : 'permanent',
  );
  yield* editor.requireCreatePrivilege(schema);
  const columns = columnsOf(statement, bound.columns);
  for (const { type } of columns) yield* checkColumnType(editor, type);
  const before = yield* replaced(editor, { schema, name: name.name }, statement.orReplace);
  if (before !== undefined) {
    yield* editor.requireOwner(before);
    checkColumns(before, columns);
    yield* checkRecursion(editor, before, bound.uses);
  }
  const { owner, acl } = before ?? (yield* ownedByUser(editor, 'r', schema));
  const view: ViewDescriptor = {
    owner,
    acl,
    kind: 'view',
    schema,
    name: name.name,
    version: (before?.version ?? 0) + 1,
    id: before?.id ?? (yield* editor.newObjectId(schema)),
    ruleOid: before?.ruleOid ?? (yield* editor.newObjectId(schema)),
    columns: columns.map((column, i) => ({ ...before?.columns[i], ...column })),
    sql: printQuery(withNames(bound.query, bound.columns, columns)),
    uses: bound.uses,
    ...options,
    comment: before?.comment,
    triggers: before?.triggers,
  };
  if (before === undefined) {
    yield* editor.requireNoTypeNamed(schema, view.name);
    yield* editor.takeName(schema, view.name, { kind: 'view', id: view.id });
  }
  yield* editor.write(yield* withGroupingKeys(editor, view));
}

/** Validates and returns a view's options, from `WITH (...)` and from a trailing `WITH CHECK OPTION`. */
export function viewOptionsOf(
  given: GivenOptions,
): Pick<ViewDescriptor, 'checkOption' | 'options'> {
  const options = given.options
    .filter(({ name }) => name !== 'check_option')
    .map(({ name, value = 'true' }) => `${name}=${value}`);
  return { checkOption: checkOptionOf(given), options: options.length === 0 ? undefined : options };
}

type GivenOptions = Pick<CreateView, 'checkOption' | 'options' | 'query'>;

function checkOptionOf({ checkOption, options, query }: GivenOptions): CheckOption | undefined {
  let found = checkOption;
  for (const { name, value } of options) {
    const isGivenTwice = name === 'check_option' && checkOption !== undefined;
    if (isGivenTwice || options.filter((each) => each.name === name).length > 1) {
      const message = `parameter "${name}" specified more than once`;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
    }
    if (BOOLEAN_VIEW_OPTIONS.includes(name)) {
      if (booleanOf(value ?? 'true') !== undefined) continue;
      const message = `invalid value for boolean option "${name}": ${value}`;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
    }
    if (name !== 'check_option') {
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `unrecognized parameter "${name}"`);
    }
    if (value !== 'local' && value !== 'cascaded') {
      const message = `invalid value for enum option "check_option": ${value ?? 'true'}`;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, {
        detail: 'Valid values are "local" and "cascaded".',
      });
    }
    found ??= value;
  }
  const reason = found === undefined ? undefined : whyCheckOptionIsInvalid(query);
  if (reason === undefined) return found;
  throw notSupported(
    'WITH CHECK OPTION is supported only on automatically updatable views',
    `Views ${reason} are not automatically updatable.`,
  );
}

/** Expands `CREATE RECURSIVE VIEW v (a) AS ...` to `WITH RECURSIVE v (a) AS (...) SELECT a FROM v`. */
function recursive({ name, columns, query, position }: CreateView): Query {
  const self = { name: name.name, columns, materialized: undefined, position };
  const table = { catalog: undefined, schema: undefined, name: name.name, position };
  const from = { kind: 'table ref', name: table, only: false, alias: undefined, position } as const;
  return {
    ...selectOf(columns, from, position),
    with: { recursive: true, ctes: [{ ...self, statement: query }], position },
  };
}

/** Builds the syntax tree of `SELECT columns FROM item`. */
export function selectOf(columns: readonly string[], item: FromItem, position: number): Query {
  return {
    kind: 'query',
    with: undefined,
    orderBy: [],
    limit: undefined,
    offset: undefined,
    withTies: false,
    locking: [],
    position,
    body: {
      kind: 'select',
      distinct: undefined,
      where: undefined,
      groupBy: undefined,
      having: undefined,
      windows: [],
      from: [item],
      asOf: undefined,
      position,
      items: columns.map((name) => ({
        kind: 'select expr',
        alias: undefined,
        position,
        expr: { kind: 'column ref', parts: [name], position },
      })),
    },
  };
}

function columnsOf(statement: CreateView, found: readonly ViewColumn[]): readonly ViewColumn[] {
  if (statement.columns.length > found.length) {
    throw syntaxError('CREATE VIEW specifies more column names than columns');
  }
  const columns = found.map(({ name, type }, i) => ({ name: statement.columns[i] ?? name, type }));
  const names = new Set<string>();
  for (const { name, type } of columns) {
    if (names.has(name)) {
      const message = `column "${name}" specified more than once`;
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
    }
    names.add(name);
    if (hasFields(type) && (type.element ?? type).relation === undefined)
      throw invalid(`column "${name}" has pseudo-type ${formatType(type)}`);
  }
  return columns;
}

/** Returns the view that CREATE OR REPLACE replaces, or undefined if the name is free. */
function* replaced(
  editor: SchemaEditor,
  { schema, name }: { readonly schema: string; readonly name: string },
  orReplace: boolean,
): Steps<ViewDescriptor | undefined> {
  if (!orReplace) yield* editor.requireFreeName(schema, name);
  // Test the name before calling `find`, because creating a new view does not require USAGE on its schema.
  if (!(yield* editor.isNameTaken(schema, name))) return undefined;
  const found = yield* editor.find({ catalog: undefined, schema, name, position: 0 });
  if (found === undefined) return undefined;
  if (found.descriptor.kind === 'view') return found.descriptor;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name}" is not a view`);
}

/** Checks that a replacement view only appends columns. Other objects may depend on the existing columns. */
function checkColumns(before: ViewDescriptor, after: readonly ViewColumn[]): void {
  before.columns.forEach(({ name, type }, i) => {
    const now = after[i];
    if (now === undefined) throw invalid('cannot drop columns from view');
    if (now.name !== name) {
      throw invalid(`cannot change name of view column "${name}" to "${now.name}"`).with({
        hint: 'Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.',
      });
    }
    if (!sameType(now.type, type)) {
      const change = `from ${formatType(type)} to ${formatType(now.type)}`;
      throw invalid(`cannot change data type of view column "${name}" ${change}`);
    }
  });
}

/**
 * Rejects a view that would read itself, directly or indirectly. PostgreSQL accepts such a view and fails when it is
 * queried.
 */
function* checkRecursion(
  editor: SchemaEditor,
  view: ViewDescriptor,
  uses: ViewDescriptor['uses'] = [],
): Steps<void> {
  // A use without columns is a relation that is only named in a string or as a type, and is not read.
  const read = (all: readonly ViewUse[] = []): number[] =>
    all.filter(({ columns }) => columns.length > 0).map(({ relationId }) => relationId);
  const seen = new Set(read(uses));
  // The loop also visits the ids that it adds to the set.
  for (const id of seen) {
    if (id === view.id) {
      throw new SqlError(
        SQLSTATE.INVALID_OBJECT_DEFINITION,
        `infinite recursion detected in rules for relation "${view.name}"`,
      );
    }
    const used = yield* editor.ports.catalog.descriptorInTxn(id);
    if (used?.kind === 'view') for (const next of read(used.uses)) seen.add(next);
  }
}

function invalid(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
}

/** Returns the view's query text with its output columns renamed to `columns`. */
export function sqlWithNames(view: ViewDescriptor, columns: readonly ViewColumn[]): string {
  return printQuery(withNames(queryOf(view), view.columns, columns));
}

/**
 * Renames a query's output columns. It changes the aliases in the select list and their uses in ORDER BY, which keeps
 * the view updatable. If another clause can refer to them, it wraps the query in a subquery instead.
 */
export function withNames(
  query: Query,
  before: readonly ViewColumn[],
  after: readonly ViewColumn[],
): Query {
  if (before.every(({ name }, i) => name === after[i]?.name)) return query;
  const { body, position } = query;
  const names = after.map(({ name }) => name);
  const orderBy = query.orderBy.map((item) => renamedSortItem(item, before, names));
  const isPlain =
    body.kind === 'select' &&
    orderBy.every((item) => item !== undefined) &&
    body.groupBy === undefined &&
    typeof body.distinct !== 'object' &&
    body.items.length === before.length;
  if (isPlain) {
    const items = body.items.map((item, i): SelectItem => {
      const alias = names[i];
      return item.kind === 'select star' || alias === before[i]?.name ? item : { ...item, alias };
    });
    return { ...query, orderBy, body: { ...body, items } };
  }
  const alias = { name: 'q', columns: names, position };
  const whole = { kind: 'derived table', query, lateral: false, alias, position } as const;
  return selectOf(names, whole, position);
}

/** Returns undefined if the item names an input column that one of the new names would hide. */
function renamedSortItem(
  item: SortItem,
  before: readonly ViewColumn[],
  names: readonly string[],
): SortItem | undefined {
  const { expr } = item;
  if (expr.kind !== 'column ref' || expr.parts.length !== 1) return item;
  const renamed = names[before.findIndex(({ name }) => name === expr.parts[0])];
  if (renamed !== undefined) return { ...item, expr: { ...expr, parts: [renamed] } };
  return names.some((name) => name === expr.parts[0]) ? undefined : item;
}
