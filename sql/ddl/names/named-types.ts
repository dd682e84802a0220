/**
 * Collects the user-defined types and functions that an expression uses, so that the catalog can store them with the
 * expression.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Expr, FunctionCall, TypeName } from '../../parser/ast/ast.ts';
import { isBareLiteral } from '../../parser/ast/nodes.ts';
import { typeOid } from '../../types/sql-type.ts';
import type { Embedded, RecordField, SqlType } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import { isSystemFunctionName } from '../../binder/calls/routine-calls.ts';
import { typeOf } from '../../catalog/descriptors.ts';
import { ExpressionBinder } from '../../binder/expressions/expression-binder.ts';
import { QueryNotes } from '../../binder/queries/query-notes.ts';
import { Scope } from '../../binder/scope.ts';
import { embeddedCopyOf, routinesCalled } from '../../catalog/routines/called-routines.ts';
import { calleeIds } from '../../catalog/routines/derived-routines.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { nativeRoutine, isExtensionTypeName } from '../../extensions/all-extensions.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import { isType, partsOf } from '../../types/user-types.ts';
import { withoutTableNames } from '../../plan/stored-expression-notes.ts';
import { isNewerFunctionName } from '../../functions/newer-functions.ts';
import { contextIn } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { withNamesInTxn } from './names-in-txn.ts';
import { routinesNamed } from './overloads.ts';
import { isTypeName } from '../../binder/type-schemas.ts';
import { isCall, nodesOf, nodesIn } from '../../routines/body-nodes.ts';
import { isBuiltInType } from '../../catalog/types/type-names.ts';
import { resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { requireTypeUsage } from './type-usage.ts';

type Column = Pick<RecordField, 'name' | 'type'>;

/**
 * Returns the user-defined types and functions that `expr` uses, or undefined if there are none. They are stored with
 * the expression (see `typesOf` and `routinesOf`).
 */
export function* typesNamedIn(
  editor: SchemaEditor,
  expr: Expr,
  over: readonly Column[] = [],
): Steps<readonly Embedded[] | undefined> {
  if (isBareLiteral(expr)) return undefined;
  const found = new Map<number, SqlType>();
  for (const name of typeNamesIn(expr)) {
    const type = (yield* editor.typesFor(name))(name.schema, name.name);
    if (type !== undefined) found.set(typeOid(type), type);
  }
  for (const call of callsIn(expr)) {
    const type = yield* rangeMadeBy(editor, call);
    if (type !== undefined) found.set(type.oid, type);
  }
  for (const type of found.values()) yield* requireTypeUsage(editor, type);
  const routines = new Map(
    (yield* routinesCalledIn(editor, expr, over)).map((each) => [each.id, embeddedCopyOf(each)]),
  );
  return found.size + routines.size === 0 ? undefined : [...found.values(), ...routines.values()];
}

/**
 * Returns what `typesNamedIn` does, plus the types and functions that the function bodies use, transitively. An
 * expression that is evaluated without a session needs these. A function name in an unbound body includes all of its
 * overloads.
 */
export function* typesNamedTransitively(
  editor: SchemaEditor,
  expr: Expr,
  over: readonly Column[],
): Steps<readonly Embedded[] | undefined> {
  const own = yield* typesNamedIn(editor, expr, over);
  if (own === undefined) return undefined;
  const routines = new Map(routinesCalled(own).map((each) => [each.id, each]));
  const within: Embedded[] = [];
  // The loop also visits the routines that it adds to the map, each only once.
  for (const routine of routines.values()) {
    const named = yield* namedByBody(editor, routine);
    within.push(...named.types.filter((type) => ![...own, ...within].includes(type)));
    for (const called of named.routines) {
      if (routines.has(called.id)) continue;
      routines.set(called.id, called);
      within.push(embeddedCopyOf(called));
    }
  }
  return [...own, ...within];
}

function* namedByBody(
  editor: SchemaEditor,
  routine: RoutineDescriptor,
): Steps<{ readonly types: readonly SqlType[]; readonly routines: readonly RoutineDescriptor[] }> {
  const types: (SqlType | undefined)[] = [];
  const routines: RoutineDescriptor[] = [];
  const uses = resolvedBodyOf(routine)?.uses;
  for (const { relationId } of uses ?? []) {
    const used = yield* editor.ports.catalog.descriptorInTxn(relationId);
    if (used?.kind === 'routine') routines.push(used);
    else types.push(typeOfDescriptor(used));
  }
  const nodes = uses === undefined ? bodyNodesOrEmpty(routine) : [];
  for (const name of nodes.filter(isTypeName))
    types.push(yield* resolveTypeInBody(editor, routine, name));
  for (const call of nodes.filter(isCall)) {
    routines.push(...(yield* resolveCallInBody(editor, routine, call)));
    if (isExtensionTypeName(call.name)) types.push(yield* rangeMadeBy(editor, call));
  }
  // The body is not bound here. An extension's operator counts as used if the signature has its first operand's type.
  const own = partsOf(routine)
    .filter(isType)
    .filter(({ name }) => name === 'array' || name === 'module');
  const fits = (each: RoutineDescriptor): boolean =>
    nativeRoutine(each) !== undefined &&
    own.some(({ oid }) => oid === each.parameters[0]?.type.oid);
  for (const { schema, operator: name } of own.length === 0 ? [] : nodes.filter(isOperation))
    routines.push(...(yield* resolveCallInBody(editor, routine, { schema, name })).filter(fits));
  return { types: types.filter((type) => type !== undefined), routines };
}

/**
 * Resolves a call in a routine's body. A name that is not on the search path is looked up in the routine's own schema,
 * because dumps are restored with an empty search path.
 */
function* resolveCallInBody(
  editor: SchemaEditor,
  routine: RoutineDescriptor,
  { schema, name }: Pick<FunctionCall, 'schema' | 'name'>,
): Steps<readonly RoutineDescriptor[]> {
  const found = yield* routinesNamed(editor, schema, name);
  const isBuiltIn = isSystemFunctionName(name) && !isNewerFunctionName(name);
  if (found.length > 0 || schema !== undefined || isBuiltIn) return found;
  return yield* routinesNamed(editor, routine.schema, name);
}

/**
 * Resolves a type name in a routine's body. A name that is not on the search path is looked up in the routine's own
 * schema, because dumps are restored with an empty search path.
 */
function* resolveTypeInBody(
  editor: SchemaEditor,
  routine: RoutineDescriptor,
  written: TypeName,
): Steps<SqlType | undefined> {
  for (const schema of [written.schema, written.schema ?? routine.schema]) {
    const type = (yield* editor.typesFor({ ...written, schema }))(schema, written.name);
    if (type !== undefined || isBuiltInType(written)) return type;
  }
  return undefined;
}

/**
 * Returns the nodes of a routine's body, or none if the body has a syntax error. That error is reported when the
 * routine is called.
 */
function bodyNodesOrEmpty(routine: RoutineDescriptor): readonly object[] {
  try {
    return nodesOf(routine);
  } catch (error) {
    if (error instanceof SqlError) return [];
    throw error;
  }
}

/** Returns the range type or extension type whose constructor function is called, or undefined for any other call. */
function* rangeMadeBy(
  editor: SchemaEditor,
  { schema, name }: FunctionCall,
): Steps<SqlType | undefined> {
  if (isSystemFunctionName(name)) return undefined;
  const found = yield* editor.findType(schema, name);
  return found && (found.ranges ?? isFixedOid(found.id)) ? typeOf(found) : undefined;
}

/**
 * Returns the user-defined routines that `expr` calls, and its operators with their functions. If the expression does
 * not bind, returns all candidates and leaves the error to the later, real binding.
 */
function* routinesCalledIn(
  editor: SchemaEditor,
  expr: Expr,
  over: readonly Column[],
): Steps<RoutineDescriptor[]> {
  const named: RoutineDescriptor[] = [];
  for (const { schema, name } of callsIn(expr)) {
    if (schema !== 'pg_catalog') named.push(...(yield* routinesNamed(editor, schema, name)));
  }
  if (named.length === 0 && !nodesIn(expr).some(isOperation)) return named;
  const used = yield* withNamesInTxn(editor, (names) => {
    const notes = new QueryNotes();
    const ctx = contextIn('', names, notes);
    const columns = over.map(({ name, type }) => {
      return { name, column: ctx.newColumn(name, type), tableId: 0, columnNumber: 0 };
    });
    try {
      new ExpressionBinder(ctx, new Scope({ columns })).bind(withoutTableNames(expr, over));
      return notes.routines;
    } catch (error) {
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  });
  if (used === undefined) return named;
  const symbols = nodesIn(expr)
    .filter(isOperation)
    .map(({ operator }) => operator);
  const found = used.filter(
    (each) =>
      nativeRoutine(each) ??
      (each.word === 'operator'
        ? symbols.includes(each.name)
        : named.some(({ id }) => id === each.id)),
  );
  for (const id of found.filter((each) => !nativeRoutine(each)).flatMap(calleeIds)) {
    const callee = yield* editor.ports.catalog.descriptorInTxn(id);
    if (callee?.kind === 'routine') found.push(callee);
  }
  return found;
}

function isOperation(node: object): node is { operator: string; schema?: string | undefined } {
  return 'operator' in node && typeof node.operator === 'string';
}

export function callsIn(tree: unknown): readonly FunctionCall[] {
  const calls: FunctionCall[] = [];
  walk(tree, (node) => {
    if (isCall(node)) calls.push(node);
    return true;
  });
  return calls;
}

export function typeNamesIn(tree: unknown): readonly TypeName[] {
  const names: TypeName[] = [];
  walk(tree, (node) => {
    if (!isTypeName(node)) return true;
    names.push(node);
    return false;
  });
  return names;
}

/** Visits each node before its children, and skips these if `visit` returns false. */
function walk(node: unknown, visit: (node: object) => boolean): void {
  if (typeof node !== 'object' || node === null || !visit(node)) return;
  for (const key in node) {
    const child = (node as Record<string, unknown>)[key];
    if (typeof child === 'object') walk(child, visit);
  }
}
