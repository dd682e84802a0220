/**
 * Answers catalog functions about built-in and user-defined routines, and converts between OIDs and names for `regproc`
 * and `regprocedure`.
 */
import type { RoutineDescriptor, RoutineParameter } from '../../catalog/routines/routines.ts';
import { inputTypes, isInput } from '../../catalog/routines/routines.ts';
import type { NamedFunction } from '../../catalog/system/function-rows.ts';
import { functionWithOid, functionsCalled } from '../../catalog/system/function-rows.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import { pathOfRoutines } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { parameterNames } from '../../functions/parameter-names.ts';
import type { RoutineHooks } from '../../functions/system/routine-functions.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { fullName, relationOfText, signatureOfText } from '../../parser/names/relation-names.ts';
import { isExtensionFunction } from '../../functions/extension-functions.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import { REGTYPE, UNKNOWN, typeOid } from '../../types/sql-type.ts';
import { typeOfOid } from '../../types/type-registry.ts';
import { functionText } from '../deparse/function-texts.ts';
import type { Naming } from './object-names.ts';
import { routineText } from '../deparse/routine-texts.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { deparseParameterDefault } from '../deparse/deparse-expressions.ts';
import { standardBodyOf } from '../deparse/standard-bodies.ts';
import { triggerText } from '../deparse/trigger-texts.ts';

/** The identity of a function: its OID, qualified name and input types. */
interface FunctionName {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  readonly argTypes: readonly number[];
}

export interface DisplayNames extends ObjectNames {
  unqualifiedSql(sql: string): string;
}

export class RoutineLookups implements RoutineHooks {
  readonly #schema: SchemaSnapshot;
  readonly #path: readonly string[];
  readonly #names: DisplayNames;

  constructor(schema: SchemaSnapshot, path: readonly string[], names: DisplayNames) {
    this.#schema = schema;
    this.#path = pathOfRoutines(path);
    this.#names = names;
  }

  /** Name conversion for `regproc`. */
  readonly byName: Naming = {
    nameOf: (oid) => {
      const found = functionNameOf(this.#schema, oid);
      if (found === undefined) return undefined;
      const isPlain = found.schema === 'pg_catalog' || this.#isOnly(found);
      return isPlain ? quoteIdentifier(found.name) : fullName(found);
    },
    oidOf: (text) => {
      const [found, other] = this.#candidates(relationOfText(text));
      if (other === undefined) return found?.oid;
      throw new SqlError(SQLSTATE.AMBIGUOUS_FUNCTION, `more than one function named "${text}"`);
    },
    missing,
  };

  /** Name conversion for `regprocedure`. */
  readonly bySignature: Naming = {
    nameOf: (oid) => {
      const found = functionNameOf(this.#schema, oid);
      const types = found?.argTypes.map((type) => this.#typeName(type));
      return found && `${this.#displayName(found)}(${types?.join()})`;
    },
    oidOf: (text) => {
      const { name, types: written } = signatureOfText(text);
      const types = written.map((each) => this.#names.oidOf(REGTYPE.oid, each)).join();
      return this.#candidates(relationOfText(name)).find(
        ({ argTypes }) => argTypes.join() === types,
      )?.oid;
    },
    missing,
  };

  isVisible(oid: number): boolean | null {
    const found = functionNameOf(this.#schema, oid);
    return found === undefined ? null : this.#isFound(found);
  }

  /**
   * Returns true if every function that the unqualified name can resolve to is in this schema, and there is at least
   * one.
   */
  areAllIn(schema: string, name: string): boolean {
    const all = this.#candidates({ schema: undefined, name });
    return all.length > 0 && all.every((each) => each.schema === schema);
  }

  argumentsOf(oid: number, hasDefaults: boolean): string | null {
    const isProcedure = this.#userFunction(oid)?.word === 'procedure';
    const shown = this.#parameters(oid)
      ?.filter(({ mode }) => mode !== 'table')
      .map((parameter) => {
        const { mode } = parameter;
        const value = hasDefaults ? this.#deparseDefault(parameter) : null;
        return [
          ...(mode === 'in' && !isProcedure ? [] : [mode.toUpperCase()]),
          this.#declared(parameter),
          ...(value === null ? [] : ['DEFAULT', value]),
        ].join(' ');
      });
    return shown?.join(', ') ?? null;
  }

  defaultOf(oid: number, number: number): string | null {
    const parameter = this.#userFunction(oid)?.parameters[number - 1];
    return parameter !== undefined && isInput(parameter) ? this.#deparseDefault(parameter) : null;
  }

  resultOf(oid: number): string | null {
    const own = this.#userFunction(oid);
    if (own?.word === 'procedure') return null;
    const columns = own?.parameters.filter(({ mode }) => mode === 'table') ?? [];
    if (columns.length > 0)
      return `TABLE(${columns.map((each) => this.#declared(each)).join(', ')})`;
    const row = own && { prorettype: typeOid(own.result), proretset: own.returnsSet };
    const { prorettype, proretset } = row ?? functionWithOid(oid)?.row ?? {};
    if (prorettype === undefined) return null;
    return `${proretset === true ? 'SETOF ' : ''}${this.#typeName(prorettype as number)}`;
  }

  standardBody(oid: number): string | null {
    const own = this.#userFunction(oid);
    const body = own && standardBodyOf(this.#schema, own);
    return body === undefined ? null : this.#names.unqualifiedSql(body.sql);
  }

  definition(oid: number): string | null {
    const own = this.#userFunction(oid);
    const system = functionWithOid(oid);
    if (own?.word === 'aggregate' || system?.row.prokind === 'a') {
      const message = `"${(own ?? system)?.name}" is an aggregate function`;
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
    }
    const [list, result] = [this.argumentsOf(oid, true) ?? '', this.resultOf(oid)];
    if (own === undefined)
      return system === undefined ? null : functionText(system, list, result ?? '');
    return routineText(own, { list, result, standardBody: this.standardBody(oid) });
  }

  triggerDefinition(oid: number, isPretty: boolean): string | null {
    const found = this.#schema.trigger(oid);
    if (found === undefined) return null;
    const { routine } = found.trigger;
    const own = typeof routine === 'number' ? functionNameOf(this.#schema, routine) : undefined;
    const functionName = own === undefined ? String(routine) : this.#displayName(own);
    return triggerText(this.#schema, found, { isPretty, functionName, names: this.#names });
  }

  #userFunction(oid: number): RoutineDescriptor | undefined {
    return userFunction(this.#schema, oid);
  }

  #parameters(oid: number): readonly RoutineParameter[] | undefined {
    const system = functionWithOid(oid);
    return system === undefined ? this.#userFunction(oid)?.parameters : systemParameters(system);
  }

  #declared({ name, type }: RoutineParameter): string {
    return `${name === undefined ? '' : `${quoteIdentifier(name)} `}${this.#typeName(typeOid(type))}`;
  }

  #deparseDefault(parameter: RoutineParameter): string | null {
    const sql = deparseParameterDefault(this.#schema, parameter);
    return sql === undefined ? null : this.#names.unqualifiedSql(sql);
  }

  #typeName(oid: number): string {
    return this.#names.nameOf(REGTYPE.oid, oid);
  }

  #displayName(found: FunctionName): string {
    return this.#isFound(found) ? quoteIdentifier(found.name) : fullName(found);
  }

  #isFound({ oid, name }: FunctionName): boolean {
    return this.#candidates({ schema: undefined, name }).some((each) => each.oid === oid);
  }

  #isOnly({ oid, name }: FunctionName): boolean {
    const [first, other] = this.#candidates({ schema: undefined, name });
    return first?.oid === oid && other === undefined;
  }

  /**
   * Returns the functions that a name can refer to. A function hides those with the same argument types later in the
   * search path. A user-defined function also hides the built-in ones that PostgreSQL 15 lacks.
   */
  #candidates({ schema, name }: { schema: string | undefined; name: string }): FunctionName[] {
    const found = new Map<string, FunctionName>();
    const path = schema === undefined ? this.#path : [schema];
    const isUserDefined = path.some((home) => this.#schema.routinesNamed(home, name).length > 0);
    const builtIn = functionsCalled(name).filter(
      ({ isNewer }) => (isNewer !== true && !isExtensionFunction(name)) || !isUserDefined,
    );
    for (const home of path) {
      const system = home === 'pg_catalog' ? builtIn.map(nameOfSystem) : [];
      for (const each of [
        ...system,
        ...this.#schema.routinesNamed(home, name).map(nameOfUserFunction),
      ]) {
        const key = each.argTypes.join();
        found.getOrInsert(key, each);
      }
    }
    return [...found.values()];
  }
}

/**
 * Returns the user-defined function, procedure or aggregate with this OID. Operators and casts are also stored as
 * routines, but are excluded.
 */
export function userFunction(schema: SchemaSnapshot, oid: number): RoutineDescriptor | undefined {
  const found = schema.descriptor(oid);
  return found?.kind === 'routine' && classOf(found) === CLASS.function ? found : undefined;
}

export function functionNameOf(schema: SchemaSnapshot, oid: number): FunctionName | undefined {
  const own = userFunction(schema, oid);
  const system = functionWithOid(oid);
  return own === undefined ? system && nameOfSystem(system) : nameOfUserFunction(own);
}

function nameOfUserFunction(routine: RoutineDescriptor): FunctionName {
  const { id, schema, name } = routine;
  return { oid: id, schema, name, argTypes: inputTypes(routine).map(typeOid) };
}

function nameOfSystem({ oid, name, argTypes }: NamedFunction): FunctionName {
  return { oid, schema: 'pg_catalog', name, argTypes };
}

function systemParameters({
  name,
  argTypes,
  outputs = [],
  row,
}: NamedFunction): RoutineParameter[] {
  const names = parameterNames(name)?.names ?? [];
  const variadicAt = (row.provariadic ?? 0) === 0 ? -1 : argTypes.length - 1;
  const inputs = argTypes.map((oid, i): RoutineParameter => {
    const mode = i === variadicAt ? 'variadic' : 'in';
    return { name: names[i], mode, type: typeOfOid(oid) ?? UNKNOWN };
  });
  return [
    ...inputs,
    ...outputs.map(({ name: own, type }) => ({ name: own, type, mode: 'out' }) as const),
  ];
}

function missing(text: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `function "${text}" does not exist`);
}
