/** Runs a DO block as the call of an anonymous procedure that is not in the catalog. */
import type { RoutineCall } from '../algebra/routine-call.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { ROUTINE_DEFAULTS } from '../catalog/routines/routines.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Do } from '../parser/ast/ast-routine.ts';
import { VOID } from '../types/sql-type.ts';

/** The routine id of DO blocks. No stored routine has this id. */
export const ANONYMOUS_ID = 0;

export function anonymousCall({ language, body }: Do): RoutineCall {
  if (language === 'sql') {
    throw notSupported('language "sql" does not support inline code execution');
  }
  if (language !== 'plpgsql') {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `language "${language}" does not exist`);
  }
  const routine: RoutineDescriptor = {
    id: ANONYMOUS_ID,
    schema: '',
    name: 'inline_code_block',
    word: 'function',
    parameters: [],
    result: VOID,
    returnsSet: false,
    language,
    body,
    ...ROUTINE_DEFAULTS,
  };
  return { routine, types: [], result: VOID };
}
