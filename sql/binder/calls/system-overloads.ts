/**
 * The choice between built-in functions or operators and user-defined ones of the same name. All of them are candidates
 * in one overload resolution (PostgreSQL chapters 10.2 and 10.3). For equal argument types the search path decides.
 * The functions that PostgreSQL 15 lacks do not compete (newer-functions.ts).
 */
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { aggregateSignatures } from '../../functions/aggregates/aggregates.ts';
import type { DeclaredType } from '../../functions/polymorphic-types.ts';
import { operatorTable } from '../../functions/operators/operator-table.ts';
import type { Overload } from '../../functions/resolve-overload.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import { functionSignatures } from '../../functions/scalar-functions.ts';
import { windowSignatures } from '../../functions/windows/window-functions.ts';
import { isBuiltInMember, nativeRoutine } from '../../extensions/all-extensions.ts';
import {
  hasNewerOverloads,
  isNewerFunction,
  isNewerFunctionName,
} from '../../functions/newer-functions.ts';
import type { FunctionCall } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isUnknown } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { candidatesOf, haveSameArguments } from './routine-choice.ts';

let builtIn: Map<string, Overload[]> | undefined;

/** Returns the built-in functions, aggregates, window functions or operators with the given name. */
export function systemOverloads(name: string): readonly Overload[] {
  if (builtIn === undefined) {
    builtIn = new Map();
    for (const each of [...functionSignatures(), ...aggregateSignatures(), ...windowSignatures()]) {
      builtIn.getOrInsert(each.name, []).push(each);
    }
  }
  const { binary, unary } = operatorTable();
  return builtIn.get(name) ?? [...(binary.get(name) ?? []), ...(unary.get(name) ?? [])];
}

/**
 * Caches the decision for each call. An aggregate binds its arguments again in its own scope, so nested calls would
 * otherwise take exponential time.
 */
const decisions = new WeakMap<BindContext, Map<object, boolean>>();

/**
 * Checks whether an unqualified call resolves to a user-defined routine. `node` is the parsed call or operator node.
 */
export function prefersUserRoutine(
  binder: ExprBinder,
  node: object,
  call: () => FunctionCall,
  name: string,
): boolean {
  return mayBeOverloaded(binder.ctx, name) && decideOnce(binder, node, call, 'pg_catalog');
}

function mayBeOverloaded({ catalog, variables }: BindContext, name: string): boolean {
  // A stored expression qualifies its calls of user-defined routines, but the bodies of those routines may not.
  if (catalog.overloadsSystem === undefined)
    return variables !== undefined && hasNewerOverloads(name);
  // A release without the built-in function did not record the name as overloaded.
  return catalog.overloadsSystem(name) || isNewerFunctionName(name);
}

/**
 * Checks whether a call with the name of an extension's function resolves to a user-defined routine. The extension's
 * function is a candidate only if the extension is installed in a schema that the call searches.
 */
export function prefersUserRoutineToExtension(
  binder: ExprBinder,
  call: FunctionCall,
  extension: string,
): boolean {
  const { catalog } = binder.ctx;
  const routines = catalog.routines?.(call.schema, call.name) ?? [];
  if (routines.every(isBuiltInMember)) return false;
  const member = routines.find(isBuiltInMember);
  if (member !== undefined) return decideOnce(binder, call, () => call, member.schema);
  const home = catalog.extensionSchema?.(extension);
  const searched = call.schema === undefined ? (catalog.searchPath ?? []) : [call.schema];
  if (home === undefined || (home !== 'pg_catalog' && !searched.includes(home))) return true;
  return decideOnce(binder, call, () => call, home);
}

/** Checks whether a user-defined routine accepts a call that could also be an SQL/JSON function. */
export function matchesUserRoutine(binder: ExprBinder, call: FunctionCall): boolean {
  return decideOnce(binder, call, () => call, 'pg_catalog');
}

function decideOnce(
  binder: ExprBinder,
  node: object,
  call: () => FunctionCall,
  home: string,
): boolean {
  const { ctx } = binder;
  const known = decisions.getOrInsertComputed(ctx, () => new Map<object, boolean>());
  return known.getOrInsertComputed(node, () => decide(binder, call(), home));
}

interface Candidate extends Overload {
  readonly routine?: RoutineDescriptor;
}

/**
 * Runs overload resolution and returns true if a user-defined routine wins. `home` is the schema of the built-in
 * candidates.
 */
function decide(binder: ExprBinder, call: FunctionCall, home: string): boolean {
  const { ctx } = binder;
  const routines = (ctx.catalog.routines?.(call.schema, call.name) ?? []).filter(
    (each) =>
      each.word !== 'procedure' &&
      !isBuiltInMember(each) &&
      !(nativeRoutine(each) && each.operator),
  );
  const own = candidatesOf(ctx, routines, call, call.args.length);
  if (own.length === 0) return false;
  const path = ctx.catalog.searchPath ?? [];
  const system = systemOverloads(call.name).filter(
    ({ argTypes }) => !isNewerFunction(call.name, argTypes),
  );
  const isAhead = ({ schema }: RoutineDescriptor): boolean =>
    call.schema !== undefined || (path.length > 0 && path.indexOf(schema) <= path.indexOf(home));
  const visible = own.filter(
    (each) => isAhead(each.routine) || !system.some((other) => haveSameArguments(each, other)),
  );
  const candidates: Candidate[] = [
    ...visible,
    ...system.filter((other) => !visible.some((each) => haveSameArguments(each, other))),
  ];
  const given = call.args.map((arg) => binder.peek(arg).type);
  const isOperator = routines.some(({ word }) => word === 'operator');
  const exact = isOperator ? exactOperator(candidates, given) : undefined;
  if (exact !== undefined) return exact.routine !== undefined;
  const choice = chooseOverload(candidates, given);
  return choice.kind === 'found' && choice.overload.routine !== undefined;
}

/** Looks for an operator that matches exactly when an untyped operand is given the type of the other operand. */
function exactOperator(
  candidates: readonly Candidate[],
  given: readonly SqlType[],
): Candidate | undefined {
  const known = given.find((type) => !isUnknown(type));
  if (known === undefined || !given.some(isUnknown)) return undefined;
  const argTypes: DeclaredType[] = given.map(() => known);
  return candidates.find((candidate) => haveSameArguments(candidate, { argTypes }));
}
