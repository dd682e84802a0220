/** Routines ready to run. Each is compiled once, and its program lives as long as its descriptor. */
import { must } from '../../src/base/assert.ts';
import type { RoutineCall, RoutineDescriptor } from '../catalog/routines.ts';
import { isInput } from '../catalog/routines.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Datum } from '../types/datum.ts';
import { Activation } from './activation.ts';
import type { Program } from './code.ts';
import { compilePlpgsql } from './compile-plpgsql.ts';
import { compileSqlFunction } from './compile-sql-function.ts';
import type { RoutineHost } from './host.ts';
import { withStatement } from './statement.ts';
import { isAnyRecord } from './conversions.ts';

const programs = new WeakMap<RoutineDescriptor, WeakMap<object, Program>>();

/** `user`: who has a program of its own, as each trigger has, whose rows are of other types. */
export function programOf(routine: RoutineDescriptor, user: object = routine): Program {
  let ofUsers = programs.get(routine);
  if (ofUsers === undefined) programs.set(routine, (ofUsers = new WeakMap()));
  let program = ofUsers.get(user);
  if (program === undefined) {
    program = routine.language === 'sql' ? compileSqlFunction(routine) : compilePlpgsql(routine);
    ofUsers.set(user, program);
  }
  return program;
}

/** For a call: the client does not have the text of a routine that was stored unchecked. */
export function programToRun(routine: RoutineDescriptor, user?: object): Program {
  try {
    return programOf(routine, user);
  } catch (error) {
    const isPlaced = error instanceof SqlError && error.position !== undefined;
    throw isPlaced ? withStatement(error, routine.body) : error;
  }
}

/** `args`: of the parameters that take something. */
export function activationOf(
  host: RoutineHost,
  { routine, types, result }: RoutineCall,
  args: readonly Datum[],
): Activation {
  const activation = new Activation(host, programToRun(routine), result);
  const hasSlotsForAll = routine.language === 'plpgsql';
  let taken = 0;
  routine.parameters.forEach((parameter, i) => {
    const type = must(types[i]);
    activation.collation ??= type.collation;
    if (isInput(parameter))
      activation.declare(hasSlotsForAll ? i : taken, type, args[taken++] ?? null);
    else if (hasSlotsForAll) activation.declare(i, type, null);
    // A `record` parameter takes the type of each row that is assigned to it.
    if (hasSlotsForAll && isAnyRecord(parameter.type)) activation.declaredTypes[i] = parameter.type;
  });
  return activation;
}
