/**
 * CREATE FUNCTION and CREATE PROCEDURE. The session validates the body (`checkBody`) after the routine has been added
 * to the catalog.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import { rowOfOutputs } from '../../binder/calls/routine-choice.ts';
import { bindDeclaredType } from '../../binder/declared-types.ts';
import {
  type ResolvedBody,
  type RoutineDescriptor,
  type RoutineParameter,
  isEventTriggerFunction,
} from '../../catalog/routines/routines.ts';
import {
  ROUTINE_DEFAULTS,
  isInput,
  isOutput,
  isPolymorphic,
  inputTypes,
  isTriggerFunction,
  routineSignature,
} from '../../catalog/routines/routines.ts';
import { contextIn } from '../../compile/row-expressions.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CreateRoutine, ParameterDefinition } from '../../parser/ast/ast-routine.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  RECORD,
  VOID,
  isArrayType,
  isUnknown,
  withModifier,
  withoutCollation,
} from '../../types/sql-type.ts';
import { catalogNameOf, displayName, categoryOf } from '../../types/type-registry.ts';
import { withNamesInTxn } from '../../ddl/names/names-in-txn.ts';
import { ownedByUser } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { invalidDefinition, withOptions } from './routine-options.ts';
import {
  addRoutine,
  areSameTypes,
  replaceRoutine,
  findSameSignature,
  removeRoutine,
} from './stored-routines.ts';
import { isDisplaceable } from '../extension/built-in-members.ts';

type Signature = Pick<RoutineDescriptor, 'parameters' | 'result'>;

const PARAMETERS_MAX = 100;

export function* createRoutine(editor: SchemaEditor, statement: CreateRoutine): Steps<void> {
  const { word, returnsSet, options } = statement;
  const schema = yield* editor.creationSchema(statement.name);
  const body = bodyOf(editor, statement);
  const signature = yield* withNamesInTxn(editor, (names) => {
    try {
      return signatureOf(editor, contextIn('', names), statement);
    } catch (error) {
      throw error instanceof SqlError ? error.withoutPosition() : error;
    }
  });
  const { name } = statement.name;
  const plain = {
    ...ROUTINE_DEFAULTS,
    id: 0,
    schema,
    name,
    word,
    returnsSet,
    ...body,
    ...signature,
  };
  const routine = withOptions(editor, plain, options, (yield* editor.userPrivileges()).isSuperuser);
  checkPseudoTypes(routine);
  let before = yield* findSameSignature(editor, routine);
  if (before !== undefined && (yield* isDisplaceable(editor, before))) {
    yield* removeRoutine(editor, before);
    before = undefined;
  }
  if (before === undefined) {
    const owned = yield* ownedByUser(editor, 'f', schema);
    const made = { ...routine, ...owned, id: yield* editor.newObjectId(schema) };
    yield* editor.ports.checkBody(yield* addResolved(editor, made));
    return;
  }
  if (!statement.orReplace) {
    const message = `function "${name}" already exists with same argument types`;
    throw new SqlError(SQLSTATE.DUPLICATE_FUNCTION, message);
  }
  yield* editor.requireOwner(before, { kind: word, name });
  checkReplacement(editor, before, routine);
  const resolved = yield* resolveStandardBody(editor, routine);
  yield* editor.ports.checkBody(yield* replaceRoutine(editor, before, { ...routine, resolved }));
}

/**
 * Adds a new routine and resolves the names in its body. Unlike in PostgreSQL, a SQL-standard body may be recursive, in
 * which case the routine must be added before the body is resolved.
 */
function* addResolved(editor: SchemaEditor, routine: RoutineDescriptor): Steps<RoutineDescriptor> {
  let resolved: ResolvedBody | undefined;
  try {
    resolved = yield* resolveStandardBody(editor, routine);
  } catch (error) {
    const isMissing = error instanceof SqlError && error.sqlState === SQLSTATE.UNDEFINED_FUNCTION;
    if (!isMissing) throw error;
    yield* addRoutine(editor, routine);
    return yield* replaceRoutine(editor, routine, {
      resolved: yield* resolveStandardBody(editor, routine),
    });
  }
  const made = { ...routine, resolved };
  yield* addRoutine(editor, made);
  return made;
}

/**
 * Resolves the names in a SQL-standard body. Returns undefined for a string body, and for a polymorphic routine, whose
 * names depend on the argument types.
 */
export function* resolveStandardBody(
  editor: SchemaEditor,
  routine: RoutineDescriptor,
): Steps<ResolvedBody | undefined> {
  if (routine.standardPath === undefined || inputTypes(routine).some(isPolymorphic))
    return undefined;
  const { expressions } = editor.ports;
  return yield* withNamesInTxn(editor, (names) => expressions.standardBody(routine, names));
}

function bodyOf(
  { ports }: SchemaEditor,
  { options, standardBody }: CreateRoutine,
): Pick<RoutineDescriptor, 'language' | 'body' | 'standardPath'> {
  const texts = options.find((option) => option.kind === 'as')?.value;
  const declared = options.find((option) => option.kind === 'language')?.value;
  const language = declared ?? (standardBody === undefined ? undefined : 'sql');
  if (language === undefined) throw invalidDefinition('no language specified');
  if (language === 'c' || (language === 'internal' && ports.extensionOid === undefined)) {
    const hint = 'Write the function in SQL or PL/pgSQL.';
    throw notSupported(`functions in language ${language} are not supported`, hint);
  }
  if (language !== 'sql' && language !== 'plpgsql' && language !== 'internal') {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `language "${language}" does not exist`);
  }
  if (standardBody !== undefined) {
    if (texts !== undefined) throw invalidDefinition('duplicate function body specified');
    if (language !== 'sql') {
      throw invalidDefinition('inline SQL function body only valid for language SQL');
    }
    return { language, body: standardBody, standardPath: ports.currentSetting('search_path') };
  }
  const [body, more] = texts ?? [];
  if (body === undefined) throw invalidDefinition('no function body specified');
  if (more !== undefined)
    throw invalidDefinition(`only one AS item needed for language "${language}"`);
  return { language, body, standardPath: undefined };
}

function signatureOf(editor: SchemaEditor, ctx: BindContext, statement: CreateRoutine): Signature {
  if (statement.parameters.length > PARAMETERS_MAX) {
    const message = `functions cannot have more than ${PARAMETERS_MAX} arguments`;
    throw new SqlError(SQLSTATE.TOO_MANY_ARGUMENTS, message);
  }
  const parameters = statement.parameters.map((written) => parameterOf(editor, ctx, written));
  checkOrder(parameters, statement.word);
  const outputs = parameters.filter(isOutput);
  const isRow = outputs.length > (statement.word === 'procedure' ? 0 : 1);
  const implied = isRow ? RECORD : outputs[0]?.type;
  const declared = statement.result && plainType(ctx, statement.result);
  if (declared !== undefined && implied !== undefined && !areSameTypes([declared], [implied])) {
    throw invalidDefinition(
      `function result type must be ${displayName(implied)} because of OUT parameters`,
    );
  }
  const result = declared ?? implied ?? (statement.word === 'procedure' ? VOID : undefined);
  if (result === undefined) throw invalidDefinition('function result type must be specified');
  return { parameters, result };
}

/** Binds a parameter or result type. Type modifiers such as length and precision are discarded. */
function plainType(ctx: BindContext, written: ParameterDefinition['type']): SqlType {
  const type = bindDeclaredType(ctx, written);
  return type.domain === undefined ? withoutCollation(withModifier(type, -1)) : type;
}

function parameterOf(
  { ports }: SchemaEditor,
  ctx: BindContext,
  written: ParameterDefinition,
): RoutineParameter {
  const { name, mode, default: expr } = written;
  const type = plainType(ctx, written.type);
  const isList =
    isArrayType(type) || (isPolymorphic(type) && catalogNameOf(type).endsWith('array'));
  if (mode === 'variadic' && !isList)
    throw invalidDefinition('VARIADIC parameter must be an array');
  if (expr === undefined) return { name, mode, type };
  if (!isInput(written)) throw invalidDefinition('only input parameters can have default values');
  const { sql, uses } = ports.expressions.parameterDefault(expr, type, ctx.catalog);
  return { name, mode, type, defaultSql: sql, defaultUses: uses };
}

function checkOrder(parameters: readonly RoutineParameter[], word: CreateRoutine['word']): void {
  parameters.forEach((parameter, i) => {
    const before = parameters.slice(0, i);
    const isRival = (other: RoutineParameter): boolean =>
      other.name === parameter.name &&
      ((isInput(other) && isInput(parameter)) || (isOutput(other) && isOutput(parameter)));
    if (parameter.name !== undefined && before.some(isRival)) {
      throw invalidDefinition(`parameter name "${parameter.name}" used more than once`);
    }
    if (!isInput(parameter) && word === 'function') return;
    if (before.some(({ mode }) => mode === 'variadic')) {
      throw invalidDefinition('VARIADIC parameter must be the last input parameter');
    }
    if (
      parameter.defaultSql === undefined &&
      before.some(({ defaultSql }) => defaultSql !== undefined)
    ) {
      throw invalidDefinition(
        isInput(parameter)
          ? 'input parameters after one with a default value must also have defaults'
          : 'procedure OUT parameters cannot appear after one with a default value',
      );
    }
  });
}

function checkPseudoTypes(routine: RoutineDescriptor): void {
  const { language, parameters, result } = routine;
  if (language === 'internal') return;
  const refuse = (what: string, type: SqlType): SqlError =>
    language === 'sql'
      ? invalidDefinition(`SQL functions cannot ${what} ${displayName(type)}`)
      : notSupported(`PL/pgSQL functions cannot ${what} ${displayName(type)}`);
  const isUnfit = (type: SqlType): boolean =>
    isUnknown(type) || (type.name === 'opaque' && categoryOf(type) === 'P' && !isPolymorphic(type));
  const isTrigger = isTriggerFunction(routine) && language === 'plpgsql';
  const isOfEvent = isEventTriggerFunction(routine) && language === 'plpgsql';
  if (isUnfit(result) && !isTrigger && !isOfEvent) throw refuse('return type', result);
  const unfit = parameters.find(({ type }) => isUnfit(type) || type.name === 'void');
  if (unfit !== undefined) {
    throw refuse(language === 'sql' ? 'have arguments of type' : 'accept type', unfit.type);
  }
  if (isOfEvent && parameters.length > 0)
    throw invalidDefinition('event trigger functions cannot have declared arguments');
  if (isTrigger && parameters.length > 0) {
    const hint =
      'The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.';
    throw invalidDefinition('trigger functions cannot have declared arguments', undefined, hint);
  }
  const inputs = parameters.filter(isInput).map(({ type }) => catalogNameOf(type));
  for (const type of [result, ...parameters.filter(isOutput).map((each) => each.type)].filter(
    isPolymorphic,
  )) {
    const sources = typesThatResolve(catalogNameOf(type));
    if (sources.some((name) => inputs.includes(name))) continue;
    const list =
      sources.length === 2
        ? sources.join(' or ')
        : `${sources.slice(0, -1).join(', ')}, or ${sources.at(-1)}`;
    throw invalidDefinition(
      'cannot determine result data type',
      `A result of type ${displayName(type)} requires at least one input of type ${list}.`,
    );
  }
}

/** Returns the polymorphic input types from which a result of the polymorphic type `name` can be deduced. */
function typesThatResolve(name: string): readonly string[] {
  const family = name.startsWith('anycompatible') ? 'anycompatible' : 'any';
  const ranges = [`${family}range`, `${family}multirange`];
  if (ranges.includes(name)) return ranges;
  return family === 'any'
    ? ['anyelement', 'anyarray', 'anynonarray', 'anyenum', ...ranges]
    : ['anycompatible', 'anycompatiblearray', 'anycompatiblenonarray', ...ranges];
}

/** Checks that CREATE OR REPLACE keeps the routine compatible with its existing callers, which are not changed. */
function checkReplacement(
  editor: SchemaEditor,
  before: RoutineDescriptor,
  after: RoutineDescriptor,
): void {
  const signature = routineSignature(before, editor.displayName(before));
  const refuse = (message: string, detail?: string): SqlError =>
    invalidDefinition(message, detail, `Use DROP ${before.word.toUpperCase()} ${signature} first.`);
  if (before.word !== after.word) {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, 'cannot change routine kind', {
      detail: `"${before.name}" is a ${before.word}.`,
    });
  }
  const result = 'cannot change return type of existing function';
  if (!areSameTypes([before.result], [after.result]) || before.returnsSet !== after.returnsSet) {
    throw refuse(result);
  }
  const [had = [], has = []] = [before, after].map(
    (routine) =>
      rowOfOutputs(
        routine,
        routine.parameters.map(({ type }) => type),
      )?.fields,
  );
  const isSameRow =
    areSameTypes(
      had.map(({ type }) => type),
      has.map(({ type }) => type),
    ) && had.every(({ name }, i) => name === has[i]?.name);
  if (!isSameRow) throw refuse(result, 'Row type defined by OUT parameters is different.');
  const inputs = after.parameters.filter(isInput);
  before.parameters.filter(isInput).forEach(({ name, defaultSql }, i) => {
    const now = must(inputs[i]);
    if (name !== undefined && name !== now.name) {
      throw refuse(`cannot change name of input parameter "${name}"`);
    }
    if (defaultSql !== undefined && now.defaultSql === undefined) {
      throw refuse('cannot remove parameter defaults from existing function');
    }
  });
}
