/**
 * Finds the additions in the SQL texts of a descriptor. Each text is parsed and, where possible, bound. Binding stops at
 * a name that does not resolve, which a routine's body may have. The syntax tree is then the only evidence.
 *
 * The body of a called routine is bound as part of the calling text, with the types and the collation of that call.
 */
import type { Steps } from '../../../base/steps.ts';
import type { BuiltInObserver } from '../../binder/built-in-observer.ts';
import { statementsOf } from '../../binder/calls/inlining.ts';
import { tryCoerce } from '../../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../../binder/expressions/expression-binder.ts';
import { QueryNotes } from '../../binder/queries/query-notes.ts';
import { Scope } from '../../binder/scope.ts';
import type { CatalogNames } from '../../catalog/catalog-names.ts';
import type { Descriptor, TableDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import { CATALOG_XMIN, additionOf } from '../../catalog/releases/additions.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { namesInBody } from '../../catalog/stored-names.ts';
import { rowTypeOf } from '../../catalog/types/row-types.ts';
import { contextOf, domainBinder, rowBinder } from '../../compile/row-expressions.ts';
import { parseExpression } from '../../parser/parse.ts';
import { mapStoredSql, withoutInheritance } from '../../plan/stored-texts.ts';
import { bodyOf } from '../../routines/compile-plpgsql.ts';
import type { Embedded, SqlType } from '../../types/sql-type.ts';
import { typeOid } from '../../types/sql-type.ts';
import { descriptorsReferring } from '../dependency-graph.ts';
import { bindInTxn } from '../names/names-in-txn.ts';
import { routinesNamed } from '../names/overloads.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import { BodyBinder, unlessInvalid } from '../../routines/body-binder.ts';
import type { Finding } from '../../catalog/releases/changed-calls.ts';
import { BuiltInAdditions } from './built-in-additions.ts';
import { syntaxAdditions } from './syntax-additions.ts';

interface Text {
  readonly sql: string;
  /** True for an expression whose results are stored. */
  readonly isStored?: boolean;
  /** Set for a routine's body as it was written, which may call user-defined routines without their schema. */
  readonly bodyOf?: RoutineDescriptor;
  parse(): object;
  bind?(names: CatalogNames, newNotes: () => QueryNotes): unknown;
}

type Bindable = Omit<Text, 'sql' | 'parse'>;
type Found = (Finding | undefined)[];

/** Skips the texts that have the same meaning in `other`, which is another version of the descriptor. */
export function* textAdditions(
  editor: SchemaEditor,
  descriptor: Descriptor,
  other: Descriptor | undefined,
): Steps<Finding[]> {
  const keyOf = ({ sql, isStored = false }: Text): string => `${isStored} ${sql}`;
  const isComparable = other !== undefined && keepsColumnTypes(descriptor, other);
  const known = isComparable ? (yield* textsOf(editor, other)).map(keyOf) : [];
  const found: Found = [];
  for (const text of yield* textsOf(editor, descriptor)) {
    const at = known.indexOf(keyOf(text));
    if (at >= 0) {
      known.splice(at, 1);
      continue;
    }
    yield* editor.ports.yieldIfDue();
    found.push(
      ...(yield* ofSyntax(editor, text)),
      ...(yield* ofTextAndCallees(editor, text, descriptor)),
    );
  }
  if (
    descriptor.kind === 'routine' &&
    other?.kind === 'routine' &&
    descriptor.body !== other.body
  ) {
    for (const text of yield* textsOfCallers(editor, descriptor))
      found.push(...(yield* ofTextAndCallees(editor, text, descriptor)));
  }
  return found.filter((each) => each !== undefined);
}

function keepsColumnTypes(a: Descriptor, b: Descriptor): boolean {
  if (a.kind !== 'table' || b.kind !== 'table') return true;
  const types = new Map(b.columns.map(({ name, type }) => [name, type]));
  return a.columns.every(({ name, type }) => {
    const { oid, collation } = types.get(name) ?? type;
    return oid === type.oid && collation?.oid === type.collation?.oid;
  });
}

function* ofSyntax(editor: SchemaEditor, text: Text): Steps<Finding[]> {
  const all = syntaxAdditions(unlessInvalid(() => text.parse()) ?? {});
  if (text.bodyOf === undefined) return all;
  const found: Finding[] = [];
  for (const each of all) {
    const name = each.unlessRoutine;
    const isOwn =
      name !== undefined &&
      (name === text.bodyOf.name || (yield* routinesNamed(editor, undefined, name)).length > 0);
    if (!isOwn) found.push(each);
  }
  return found;
}

/** `checked` replaces the catalog's version of itself, if it is one of the called routines. */
function* ofTextAndCallees(editor: SchemaEditor, root: Text, checked: Descriptor): Steps<Found> {
  const all: Found = [];
  const texts = new Map<string, Bindable>([['', root]]);
  // The loop also visits the entries that it adds. Each kind of call is added once, so recursion ends.
  for (const text of texts.values()) {
    yield* editor.ports.yieldIfDue();
    const { found, routineCalls } = yield* ofBinding(editor, text);
    all.push(...found);
    for (const call of routineCalls) {
      const isChecked = checked.kind === 'routine' && checked.id === call.routine.id;
      const routine = isChecked ? checked : call.routine;
      if (routine.language === 'internal') continue;
      texts.set(`${routine.id} ${call.types.map(keyOfType).join()}`, {
        isStored: root.isStored === true,
        bind: (names, newNotes) =>
          new BodyBinder(routine, namesInBody(routine)?.(names) ?? names, newNotes, call).bind(),
      });
    }
  }
  return all;
}

/** Anonymous rows share one OID. Only their outermost fields count, because recursion can nest them without end. */
function keyOfType(type: SqlType): string {
  const parts = [type, ...(type.fields ?? []).map((field) => field.type)];
  return parts.map((part) => `${typeOid(part)}:${part.collation?.oid}`).join(' ');
}

/** Returns the texts of the objects that depend on a routine, directly or through other routines. */
function* textsOfCallers(editor: SchemaEditor, routine: RoutineDescriptor): Steps<Text[]> {
  const texts: Text[] = [];
  const reached = new Map<number, Descriptor>([[routine.id, routine]]);
  for (const each of reached.values()) {
    if (each.id !== routine.id) texts.push(...(yield* textsOf(editor, each)));
    if (each.kind !== 'routine') continue;
    for (const caller of yield* descriptorsReferring(editor, each.id, () => true))
      reached.set(caller.id, caller);
  }
  return texts;
}

function* ofBinding(
  editor: SchemaEditor,
  text: Bindable,
): Steps<Pick<BuiltInAdditions, 'found' | 'routineCalls'>> {
  const { bound } = yield* bindInTxn(editor, (names) => {
    const observer = new BuiltInAdditions(text.isStored, text.bodyOf?.name);
    const all: QueryNotes[] = [];
    const newNotes = (): QueryNotes => {
      const notes = new QueryNotes(undefined, observer);
      all.push(notes);
      return notes;
    };
    unlessInvalid(() => text.bind?.(names, newNotes));
    const ofRelations = all
      .flatMap((notes) => notes.systemReads())
      .flatMap(({ relation: { schema, name }, columns }) => [
        additionOf('relation', `${schema}.${name}`),
        ...columns.map((column) => additionOf('column', `${name}.${column}`)),
      ]);
    if (all.some((notes) => notes.readsCatalogXmin)) ofRelations.push(CATALOG_XMIN);
    return { found: [...observer.found, ...ofRelations], routineCalls: observer.routineCalls };
  });
  return bound;
}

function* textsOf(editor: SchemaEditor, descriptor: Descriptor): Steps<Text[]> {
  if (!isOwnable(descriptor)) return [];
  const texts: Text[] = [];
  mapStoredSql(descriptor, (text) => {
    texts.push({ ...text, bind: (names, newNotes) => text.bind(names, newNotes()) });
    return {};
  });
  if (descriptor.kind === 'table' || descriptor.kind === 'view')
    texts.push(...(yield* triggerBodiesOf(editor, descriptor)));
  switch (descriptor.kind) {
    case 'table':
      return [...texts, ...textsOfTable(withoutInheritance(descriptor), descriptor)];
    case 'view':
      return [...texts, ...descriptor.columns.flatMap(defaultOf)];
    case 'routine':
      return [...texts, ...writtenBodyOf(descriptor)];
    case 'type': {
      const { domain } = descriptor;
      if (domain === undefined) return [];
      const checks = domain.checks.map(({ sql, types = [], collation }) =>
        expression(sql, () => {
          const ctx = contextOf(sql, [domain.base, ...types], [], undefined, collation);
          return domainBinder(ctx, domain.base).binder;
        }),
      );
      return [...checks, ...defaultOf({ ...domain, type: domain.base })];
    }
    case 'publication':
      for (const { tableId, filter } of descriptor.tables) {
        const table = filter && (yield* editor.descriptor(tableId));
        if (filter && table?.kind === 'table')
          texts.push(overRow(withoutInheritance(table), filter.sql));
      }
      return texts;
    default:
      return texts;
  }
}

/** `table` is the descriptor without its inheritance. */
function textsOfTable(table: TableDescriptor, { family }: TableDescriptor): Text[] {
  const { columns, checks, indexes } = table;
  const stored = (sql: string | undefined, type?: SqlType): Text[] =>
    sql === undefined ? [] : [{ ...overRow(table, sql, type), isStored: true }];
  const keys = [...indexes.flatMap((index) => index.columns), ...(family?.key?.columns ?? [])];
  return [
    ...columns.flatMap((column) => [
      ...defaultOf(column),
      ...stored(column.generatedSql, column.type),
    ]),
    ...checks.map(({ sql }) => overRow(table, sql)),
    ...keys.flatMap((key) => stored(key.expression?.sql)),
    ...indexes.flatMap(({ where }) => stored(where)),
  ];
}

function defaultOf(column: {
  readonly type: SqlType;
  readonly defaultSql?: string | undefined;
  readonly defaultTypes?: readonly Embedded[] | undefined;
}): Text[] {
  const { type, defaultSql: sql, defaultTypes = [] } = column;
  if (sql === undefined) return [];
  const binder = (): ExpressionBinder =>
    new ExpressionBinder(contextOf(sql, [type, ...defaultTypes]), new Scope());
  return [expression(sql, binder, type)];
}

function overRow(table: TableDescriptor, sql: string, type?: SqlType): Text {
  return expression(sql, () => rowBinder(table, sql, 'check constraints').binder, type);
}

/** An expression that is bound without the catalog. Its value is assigned to `type`, if that is given. */
function expression(sql: string, newBinder: () => ExpressionBinder, type?: SqlType): Text {
  const bind = (observer: BuiltInObserver | undefined): void => {
    const binder = newBinder();
    binder.ctx.observer = observer;
    const value = binder.placed(parseExpression(sql));
    if (type !== undefined) tryCoerce(binder.ctx, value, type, 'assignment');
  };
  return {
    sql,
    parse: () => parseExpression(sql),
    bind: (_, newNotes) => bind(newNotes().observer),
  };
}

function writtenBodyOf(routine: RoutineDescriptor): Text[] {
  const { word, language, body: sql } = routine;
  const hasText = language !== 'internal' && (word === 'function' || word === 'procedure');
  if (!hasText || resolvedBodyOf(routine) !== undefined) return [];
  const parse = (): object => (language === 'plpgsql' ? bodyOf(routine) : statementsOf(routine));
  const bind: Text['bind'] = (names, newNotes) => new BodyBinder(routine, names, newNotes).bind();
  return [{ sql, bodyOf: routine, parse, bind }];
}

/** Only a trigger gives NEW and OLD a type. The syntax of its function is checked with the function. */
function* triggerBodiesOf(
  editor: SchemaEditor,
  relation: TableDescriptor | ViewDescriptor,
): Steps<Text[]> {
  const texts: Text[] = [];
  for (const trigger of relation.triggers ?? []) {
    if (typeof trigger.routine !== 'number') continue;
    const routine = yield* editor.descriptor(trigger.routine);
    if (routine?.kind !== 'routine' || routine.language !== 'plpgsql') continue;
    // Replacing a function rewrites its triggers. The new body must not count as one that they already had.
    if (routine.version !== trigger.routineVersion) continue;
    const bind: Text['bind'] = (names, newNotes) =>
      new BodyBinder(routine, names, newNotes).bind({ trigger, row: rowTypeOf(relation) });
    texts.push({ sql: routine.body, parse: () => ({}), bind });
  }
  return texts;
}
