/**
 * CREATE AGGREGATE, CREATE OPERATOR and CREATE CAST. Options that only help PostgreSQL's planner are accepted and
 * ignored.
 */
import type { Steps } from '../../../base/steps.ts';
import { bindDeclaredType } from '../../binder/declared-types.ts';
import type { AggregateDefinition } from '../../catalog/routines/derived-routines.ts';
import type { RoutineDescriptor, RoutineParameter } from '../../catalog/routines/routines.ts';
import { ROUTINE_DEFAULTS, isPolymorphic } from '../../catalog/routines/routines.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { contextIn } from '../../compile/row-expressions.ts';
import { SqlError, datatypeMismatch, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { resolveBinary, resolveUnary } from '../../functions/operators/operators.ts';
import type {
  CreateAggregate,
  CreateCast,
  CreateDerived,
  CreateOperator,
  DefinitionOption,
} from '../../parser/ast/ast-derived.ts';
import { CAST_NAME } from '../../parser/ast/ast-derived.ts';
import type { ParameterDefinition } from '../../parser/ast/ast-routine.ts';
import type { TypeName } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { canCoerce, isNewerCast } from '../../types/casts/casts.ts';
import { userTypeName, namedPart } from '../../types/user-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf, displayName, isStringCategory } from '../../types/type-registry.ts';
import { withModifier } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { withNamesInTxn } from '../../ddl/names/names-in-txn.ts';
import { ownedByUser } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { refuse } from '../../ddl/schema-editor.ts';
import { requireCallee } from './callees.ts';
import { invalidDefinition } from './routine-options.ts';
import { addRoutine, areSameTypes, replaceRoutine, findSameSignature } from './stored-routines.ts';

type DerivedFields = Pick<
  RoutineDescriptor,
  'word' | 'parameters' | 'result' | 'aggregate' | 'operator' | 'cast'
>;

export function* createDerived(editor: SchemaEditor, statement: CreateDerived): Steps<void> {
  const isCast = statement.kind === 'create cast';
  const schema = isCast ? 'pg_catalog' : yield* editor.creationSchema(statement.name);
  const { name } = isCast ? CAST_NAME : statement.name;
  const own = yield* defined(editor, statement);
  const bodiless = {
    language: 'sql',
    body: '',
    returnsSet: false,
    volatility: 'immutable',
  } as const;
  const routine = { ...ROUTINE_DEFAULTS, ...bodiless, id: 0, schema, name, cost: 1, ...own };
  const before = yield* findSameSignature(editor, routine);
  if (before === undefined) {
    const owned = yield* ownedByUser(editor, 'f', schema);
    yield* addRoutine(editor, { ...routine, ...owned, id: yield* editor.newObjectId(schema) });
    return;
  }
  if (statement.kind !== 'create aggregate' || !statement.orReplace)
    throw duplicateRoutine(routine);
  yield* editor.requireOwner(before, { kind: 'function', name });
  if (before.word !== 'aggregate') {
    const detail = `"${name}" is a ${before.word}.`;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, 'cannot change routine kind', { detail });
  }
  if (!areSameTypes([before.result], [own.result])) {
    throw invalidDefinition('cannot change return type of existing function');
  }
  yield* replaceRoutine(editor, before, own);
}

function defined(editor: SchemaEditor, statement: CreateDerived): Steps<DerivedFields> {
  switch (statement.kind) {
    case 'create aggregate':
      return aggregateOf(editor, statement);
    case 'create operator':
      return operatorOf(editor, statement);
    case 'create cast':
      return castOf(editor, statement);
  }
}

export function duplicateRoutine({ word, name, parameters }: RoutineDescriptor): SqlError {
  if (word === 'cast') return duplicateCast(parameters.map(({ type }) => type));
  const message =
    word === 'operator'
      ? `operator ${name} already exists`
      : `function "${name}" already exists with same argument types`;
  return new SqlError(SQLSTATE.DUPLICATE_FUNCTION, message);
}

function duplicateCast(types: readonly SqlType[]): SqlError {
  const message = `cast from type ${types.map(displayName).join(' to type ')} already exists`;
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

function typeOf(editor: SchemaEditor, written: ParameterDefinition['type']): Steps<SqlType> {
  return withNamesInTxn(editor, (names) => {
    try {
      return withModifier(bindDeclaredType(contextIn('', names), written), -1);
    } catch (error) {
      throw error instanceof SqlError ? error.withoutPosition() : error;
    }
  });
}

function optionOf(
  options: readonly DefinitionOption[],
  ...names: string[]
): DefinitionOption | undefined {
  return options.findLast(({ name }) => names.includes(name));
}

/** Returns the type or function name that an option gives. The name may also be written as a string literal. */
function nameOf(options: readonly DefinitionOption[], ...names: string[]): TypeName | undefined {
  const { named, text } = optionOf(options, ...names) ?? {};
  const parsed = text === undefined ? undefined : parseExpression(`NULL::${text}`);
  return parsed?.kind === 'cast' ? parsed.type : named;
}

function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw invalidDefinition(`${what} must be specified`);
  return value;
}

function* aggregateOf(editor: SchemaEditor, statement: CreateAggregate): Steps<DerivedFields> {
  const { options } = statement;
  const state = required(nameOf(options, 'stype', 'stype1'), 'aggregate stype');
  const stepName = required(nameOf(options, 'sfunc', 'sfunc1'), 'aggregate sfunc');
  const parameters = yield* aggregateParameters(editor, statement);
  const types = parameters.map(({ type }) => type);
  const stateType = yield* typeOf(editor, state);
  if (isPolymorphic(stateType) && !types.some(isPolymorphic)) {
    throw invalidDefinition('cannot determine transition data type');
  }
  const isPseudo = (type: SqlType): boolean => categoryOf(type) === 'P' && !isPolymorphic(type);
  refuse(
    [stateType, ...types].some(isPseudo),
    'an aggregate with a non-polymorphic pseudo-type as its argument or state',
  );
  const step = yield* requireCallee(editor, stepName, [stateType, ...types]);
  if (!areSameTypes([step.result], [stateType])) {
    const wanted = displayName(stateType);
    throw datatypeMismatch(`return type of transition function ${stepName.name} is not ${wanted}`);
  }
  const given = optionOf(options, 'initcond', 'initcond1');
  const initial = given?.text ?? given?.named?.name;
  if (initial !== undefined && !isPolymorphic(stateType))
    decodeText(stateType, initial, FOLD_CONTEXT);
  if (step.callee.isStrict && initial === undefined && types[0]?.oid !== stateType.oid) {
    throw invalidDefinition(
      'must not omit initial value when transition function is strict and transition type is not compatible with input type',
    );
  }
  const extra = optionOf(options, 'finalfunc_extra');
  const isFinalExtra = extra !== undefined && extra.text !== 'false';
  const finalName = nameOf(options, 'finalfunc');
  const finalTypes = [stateType, ...(isFinalExtra ? types : [])];
  const final = finalName && (yield* requireCallee(editor, finalName, finalTypes));
  const aggregate: AggregateDefinition = {
    step: step.callee,
    stateType,
    initial,
    final: final?.callee,
    isFinalExtra,
  };
  return { word: 'aggregate', parameters, result: final?.result ?? stateType, aggregate };
}

function* aggregateParameters(
  editor: SchemaEditor,
  { parameters, options }: CreateAggregate,
): Steps<RoutineParameter[]> {
  if (parameters === undefined) {
    const { text, named } = required(optionOf(options, 'basetype'), 'aggregate input type');
    if ((text ?? named?.name)?.toLowerCase() === 'any') return [];
    return [
      {
        mode: 'in',
        type: yield* typeOf(editor, required(nameOf(options, 'basetype'), 'aggregate input type')),
      },
    ];
  }
  const found: RoutineParameter[] = [];
  for (const { name, mode, type, default: value } of parameters) {
    refuse(
      mode !== 'in' || value !== undefined,
      'an aggregate with argument defaults or modes other than IN',
    );
    found.push({ name, mode, type: yield* typeOf(editor, type) });
  }
  return found;
}

function* operatorOf(
  editor: SchemaEditor,
  { name, options }: CreateOperator,
): Steps<DerivedFields> {
  const functionName = required(nameOf(options, 'function', 'procedure'), 'operator function');
  const left = nameOf(options, 'leftarg');
  const right = required(nameOf(options, 'rightarg'), 'operator right argument type');
  const types: SqlType[] = [];
  for (const each of left === undefined ? [right] : [left, right])
    types.push(yield* typeOf(editor, each));
  const { callee, result } = yield* requireCallee(editor, functionName, types);
  // Overriding a built-in Boolean operator is rejected, because IN, BETWEEN, LIKE and ANY would still use the built-in
  // one.
  if (result.name === 'bool' && isBuiltInOperator(name.name, types)) {
    const message = `overriding built-in operator ${name.name} for these argument types is not supported`;
    throw notSupported(message, 'Choose a different operator name.');
  }
  const parameters = types.map((type) => ({ mode: 'in' as const, type }));
  return { word: 'operator', parameters, result, operator: callee };
}

function isBuiltInOperator(symbol: string, [first, second]: readonly SqlType[]): boolean {
  try {
    if (first !== undefined && second !== undefined) resolveBinary(symbol, first, second);
    else if (first !== undefined) resolveUnary(symbol, first);
    return true;
  } catch (error) {
    if (error instanceof SqlError) return error.sqlState !== SQLSTATE.UNDEFINED_FUNCTION;
    throw error;
  }
}

function* castOf(editor: SchemaEditor, statement: CreateCast): Steps<DerivedFields> {
  const { by, context } = statement;
  const [from, to] = [yield* typeOf(editor, statement.from), yield* typeOf(editor, statement.to)];
  yield* requireOwnerOfEitherType(editor, from, to);
  refuse(
    [from, to].some((type) => categoryOf(type) === 'P' || type.domain),
    'a cast to or from a pseudo-type or domain',
  );
  if (from.oid === to.oid) {
    const message = 'source data type and target data type are the same';
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  }
  if (by === 'nothing')
    throw notSupported('a cast WITHOUT FUNCTION is not supported', 'Use WITH INOUT instead.');
  // The automatic conversion to or from a string type does not count as a duplicate. It stays in use wherever it is
  // allowed.
  const isByText = isStringCategory(from) !== isStringCategory(to);
  if (canCoerce(from, to, 'explicit') && !isByText && !isNewerCast(from, to))
    throw duplicateCast([from, to]);
  const parameters = [from, to].map((type) => ({ mode: 'in' as const, type }));
  if (by === 'inout') return { word: 'cast', parameters, result: to, cast: { context } };
  refuse(
    isByText,
    'a cast WITH FUNCTION to or from a string type',
    'Use WITH INOUT, or call the function directly.',
  );
  refuse(
    typeof by.args === 'object' && by.args.length !== 1,
    'a cast function with more than one argument',
  );
  const { callee, types, result } = yield* requireCallee(editor, by.name, [from]);
  refuse(
    callee.name !== undefined || types.some(isPolymorphic),
    'a cast that uses a built-in or polymorphic function',
    'Wrap the function in a user-defined function with concrete argument types.',
  );
  if (!areSameTypes([result], [to])) {
    const message =
      'return data type of cast function must match or be binary-coercible to target data type';
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  }
  return { word: 'cast', parameters, result: to, cast: { context, by: callee } };
}

function* requireOwnerOfEitherType(editor: SchemaEditor, from: SqlType, to: SqlType): Steps<void> {
  const privileges = yield* editor.userPrivileges();
  if (privileges.isSuperuser) return;
  for (const type of [from, to]) {
    const made = userTypeName(namedPart(type));
    const found = made && (yield* editor.ports.catalog.descriptorInTxn(made.oid));
    if (found !== undefined && 'owner' in found && privileges.owns(found)) return;
  }
  const message = `must be owner of type ${displayName(from)} or type ${displayName(to)}`;
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
}
