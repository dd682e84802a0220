/** The cache of compiled routines. Each routine is compiled once, and its program lives as long as its descriptor. */
import { must } from '../../base/assert.ts';
import type { RoutineCall } from '../algebra/routine-call.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { isInput } from '../catalog/routines/routines.ts';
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

/**
 * Returns the routine's compiled program. Each `user` object gets a separate program. Triggers need this because their
 * row types differ from table to table.
 */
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

/**
 * Returns the routine's program for a call. A body that was stored without validation may fail to compile. The error
 * then includes the body, because the client does not have that text.
 */
export function programToRun(routine: RoutineDescriptor, user?: object): Program {
  try {
    return programOf(routine, user);
  } catch (error) {
    const isPlaced = error instanceof SqlError && error.position !== undefined;
    throw isPlaced ? withStatement(error, routine.body) : error;
  }
}

/** Creates the activation for a call. `args` contains the values of the input parameters only. */
export function activationOf(
  host: RoutineHost,
  { routine, types, result }: RoutineCall,
  args: readonly Datum[],
): Activation {
  const activation = new Activation(host, programToRun(routine), result);
  const hasSlotsForAll = routine.language === 'plpgsql';
  let taken = 0;
  for (let i = 0; i < routine.parameters.length; i++) {
    const parameter = must(routine.parameters[i]);
    const type = must(types[i]);
    activation.collation ??= type.collation;
    if (isInput(parameter))
      activation.declare(hasSlotsForAll ? i : taken, type, args[taken++] ?? null);
    else if (hasSlotsForAll) activation.declare(i, type, null);
    // A `record` parameter takes the type of each row that is assigned to it.
    if (hasSlotsForAll && isAnyRecord(parameter.type)) activation.declaredTypes[i] = parameter.type;
  }
  return activation;
}
