/**
 * Overload resolution for user-defined routines. Candidates are selected by the number and names of the arguments, and
 * then by their types.
 */
import { must } from '../../../base/assert.ts';
import { currentType } from '../../catalog/types/row-types.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { RoutineDescriptor, RoutineParameter } from '../../catalog/routines/routines.ts';
import { isAnyType, isInput, isOutput, isPolymorphic } from '../../catalog/routines/routines.ts';
import { SqlError, datatypeMismatch } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { DeclaredType } from '../../functions/polymorphic-types.ts';
import { resolveResultType } from '../../functions/polymorphic-types.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import type { FunctionCall } from '../../parser/ast/ast.ts';
import {
  hasTypeDefinition,
  RECORD,
  TEXT,
  elementOf,
  isUnknown,
  recordOf,
  typeOid,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { catalogNameOf, displayName } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import type { Overload } from '../../functions/resolve-overload.ts';

type Written = Pick<FunctionCall, 'schema' | 'name' | 'argNames' | 'isVariadic' | 'position'>;

/** A mapping of a call's arguments to the parameters of one candidate routine. */
interface Fit {
  readonly routine: RoutineDescriptor;
  /** For each argument, the index of its parameter. */
  readonly places: readonly number[];
  /** True if the trailing arguments are collected into the array of a variadic parameter. */
  readonly isSpread: boolean;
  /** The declared types of all parameters. */
  readonly declared: readonly DeclaredType[];
  /** The declared type that each argument must match. */
  readonly argTypes: readonly DeclaredType[];
}

export interface ChosenRoutine extends Pick<Fit, 'places' | 'isSpread'> {
  readonly call: RoutineCall;
  /** The type that each argument must be coerced to. */
  readonly argTypes: readonly SqlType[];
}

interface CallRequest {
  readonly given: readonly SqlType[];
  readonly word: RoutineDescriptor['word'];
  readonly typeOfDefault?: (parameter: RoutineParameter) => SqlType;
}

const ELEMENTS: Readonly<Record<string, DeclaredType>> = {
  anyarray: 'anyelement',
  anycompatiblearray: 'anycompatible',
};

/**
 * Chooses the routine that a call refers to. `routines` must be in search path order. Fails with 42883 if no routine
 * matches, and with 42725 if the call is ambiguous.
 */
export function chooseRoutine(
  ctx: BindContext,
  routines: readonly RoutineDescriptor[],
  written: Written,
  { given, word, typeOfDefault }: CallRequest,
): ChosenRoutine {
  const fits = candidatesOf(ctx, routines, written, given.length);
  const choice = chooseOverload(fits, given);
  const fit = choice.kind === 'found' ? choice.overload : undefined;
  const hasTwin = fits.some(
    (other) => other !== fit && fit !== undefined && haveSameArguments(other, fit),
  );
  const shown = `${written.schema === undefined ? '' : `${written.schema}.`}${written.name}`;
  const list = given.map((type, i) => {
    const name = written.argNames[i];
    return name === undefined ? displayName(type) : `${name} => ${displayName(type)}`;
  });
  const signature = `${shown}(${list.join(', ')})`;
  if (choice.kind !== 'found' || hasTwin)
    throw noChoice(word === 'aggregate' ? 'function' : word, signature, choice.kind === 'none');
  const { routine, declared, places, isSpread } = choice.overload;
  if (routine.word !== word) throw wrongRoutineKind(word, signature);
  // The default of an omitted polymorphic parameter takes part in resolving the other polymorphic types.
  const left = routine.parameters.flatMap((parameter, at) => {
    const { type, defaultSql: sql } = parameter;
    const isLeft = sql !== undefined && isPolymorphic(type) && !places.includes(at);
    return isLeft && typeOfDefault
      ? { declared: must(declared[at]), type: typeOfDefault(parameter) }
      : [];
  });
  const wanted = [...choice.overload.argTypes, ...left.map((each) => each.declared)];
  const whole =
    left.length === 0
      ? choice
      : chooseOverload([{ argTypes: wanted }], [...given, ...left.map(({ type }) => type)]);
  if (whole.kind !== 'found') {
    throw datatypeMismatch('arguments declared "anyelement" are not all alike');
  }
  const close = (type: DeclaredType): SqlType =>
    typeof type === 'string' ? resolveResultType(type, whole.declared, whole.argTypes) : type;
  // An untyped argument of an `"any"` parameter is text, and so is the parameter's default.
  const argTypes = whole.argTypes
    .slice(0, given.length)
    .map((type, i) => (wanted[i] === 'any' && isUnknown(type) ? TEXT : type));
  const types = declared.map((type, i) => {
    if (type === 'any') return argTypes[places.indexOf(i)] ?? TEXT;
    const isAnyRow = typeof type !== 'string' && type.oid === RECORD.oid;
    return (isAnyRow ? choice.argTypes[places.indexOf(i)] : undefined) ?? close(type);
  });
  const result = rowOfOutputs(routine, types) ?? close(asDeclared(ctx, routine.result));
  return {
    call: { routine, types, result },
    places,
    isSpread,
    argTypes,
  };
}

/** Returns the routines that accept the `count` arguments as written, except those that another candidate shadows. */
export function candidatesOf(
  ctx: BindContext,
  routines: readonly RoutineDescriptor[],
  written: Written,
  count: number,
): Fit[] {
  const all = routines.flatMap((routine) => fitOf(ctx, routine, written, count) ?? []);
  return all.filter((fit) => !all.some((other) => shadows(other, fit, routines)));
}

/** Checks whether `routines` contains a function that accepts arguments of the `given` types. */
export function hasRoutineFor(
  ctx: BindContext,
  routines: readonly RoutineDescriptor[],
  written: Written,
  given: readonly SqlType[],
): boolean {
  const functions = routines.filter(({ word }) => word === 'function');
  const fits = functions.flatMap((routine) => fitOf(ctx, routine, written, given.length) ?? []);
  return chooseOverload(fits, given).kind !== 'none';
}

/**
 * Returns the record type formed by a routine's output parameters, or undefined if its result is not such a record.
 * `types` holds the types of all parameters.
 */
export function rowOfOutputs(
  { parameters, word }: RoutineDescriptor,
  types: readonly SqlType[],
): SqlType | undefined {
  const outputs = parameters.flatMap((parameter, i) =>
    isOutput(parameter) ? [{ name: parameter.name, type: must(types[i]) }] : [],
  );
  if (outputs.length < (word === 'procedure' ? 1 : 2)) return undefined;
  return recordOf(outputs.map(({ name, type }, i) => ({ name: name ?? `column${i + 1}`, type })));
}

function asDeclared(ctx: BindContext, type: SqlType): DeclaredType {
  if (isPolymorphic(type) || isAnyType(type)) return catalogNameOf(type) as DeclaredType;
  const isMade = hasTypeDefinition(type) && type.oid !== RECORD.oid;
  return (isMade ? currentType(ctx.catalog, typeOid(type)) : undefined) ?? type;
}

function fitOf(
  ctx: BindContext,
  routine: RoutineDescriptor,
  { argNames, isVariadic }: Written,
  count: number,
): Fit | undefined {
  const { parameters } = routine;
  // A procedure call passes arguments for OUT parameters too.
  const taking = parameters.flatMap((parameter, i) =>
    routine.word === 'procedure' || isInput(parameter) ? i : [],
  );
  const last = taking.at(-1);
  const hasList = last !== undefined && parameters[last]?.mode === 'variadic';
  const isSpread = hasList && !isVariadic && argNames.length === 0 && count >= taking.length;
  if (hasList && !isVariadic && !isSpread && count >= taking.length) return undefined;
  const places: number[] = [];
  for (let i = 0; i < count; i++) {
    const name = argNames[i];
    const place =
      name === undefined
        ? (taking[i] ?? (isSpread ? last : undefined))
        : taking.find((at) => parameters[at]?.name === name && !places.includes(at));
    if (place === undefined) return undefined;
    places.push(place);
  }
  const isGiven = (at: number): boolean =>
    places.includes(at) || parameters[at]?.defaultSql !== undefined;
  if (!taking.every(isGiven)) return undefined;
  const declared = parameters.map(({ type }) => asDeclared(ctx, type));
  const argTypes = places.map((at) => {
    const type = must(declared[at]);
    if (!isSpread || at !== last) return type;
    return typeof type === 'string' ? must(ELEMENTS[type]) : elementOf(type);
  });
  return { routine, places, isSpread, declared, argTypes };
}

export function haveSameArguments(a: Overload, b: Overload): boolean {
  if (a.argTypes.length !== b.argTypes.length || a.variadicType !== b.variadicType) return false;
  const keyOf = (type: DeclaredType | undefined): unknown =>
    typeof type === 'object' ? typeOid(type) : type;
  return a.argTypes.every((type, i) => keyOf(type) === keyOf(b.argTypes[i]));
}

/**
 * Checks whether `a` shadows `b`. With equal argument types, the routine that is earlier in the search path wins.
 * Within one schema, the non-variadic routine wins.
 */
function shadows(a: Fit, b: Fit, inOrder: readonly RoutineDescriptor[]): boolean {
  if (!haveSameArguments(a, b)) return false;
  if (a.routine.schema === b.routine.schema) return b.isSpread && !a.isSpread;
  return inOrder.indexOf(a.routine) < inOrder.indexOf(b.routine);
}

function noChoice(word: string, signature: string, isNone: boolean): SqlError {
  const advice = 'You might need to add explicit type casts.';
  return isNone
    ? new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `${word} ${signature} does not exist`, {
        hint: `No ${word} matches the given name and argument types. ${advice}`,
      })
    : new SqlError(SQLSTATE.AMBIGUOUS_FUNCTION, `${word} ${signature} is not unique`, {
        hint: `Could not choose a best candidate ${word}. ${advice}`,
      });
}

function wrongRoutineKind(wanted: string, signature: string): SqlError {
  const [what, hint] =
    wanted === 'procedure'
      ? ['is not a procedure', 'To call a function, use SELECT.']
      : ['is a procedure', 'To call a procedure, use CALL.'];
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${signature} ${what}`, { hint });
}
