/** Deparses a user-defined function or procedure into a CREATE OR REPLACE statement. */
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { ROUTINE_DEFAULTS } from '../../catalog/routines/routines.ts';
import { quoteIdentifier, quoteLiteral } from '../../parser/print/print.ts';
import { parseSearchPath } from '../../parser/names/search-path.ts';
import { fullName } from '../../parser/names/relation-names.ts';

/**
 * The outputs of `pg_get_function_arguments`, `pg_get_function_result` and `pg_get_function_sqlbody` for the routine.
 */
interface DeparsedParts {
  readonly list: string;
  readonly result: string | null;
  readonly standardBody: string | null;
}

export function routineText(routine: RoutineDescriptor, shown: DeparsedParts): string {
  const attributes = attributesOf(routine);
  return [
    `CREATE OR REPLACE ${routine.word.toUpperCase()} ${fullName(routine)}(${shown.list})`,
    ...(shown.result === null ? [] : [` RETURNS ${shown.result}`]),
    ` LANGUAGE ${routine.language}`,
    ...(attributes.length === 0 ? [] : [` ${attributes.join(' ')}`]),
    ...routine.settings.map(settingLine),
    shown.standardBody ?? `AS ${quotedBody(routine)}`,
    '',
  ].join('\n');
}

/** Returns the routine's attributes that differ from the defaults. */
function attributesOf(routine: RoutineDescriptor): readonly string[] {
  const { volatility, parallel, cost, rows } = routine;
  return [
    volatility !== ROUTINE_DEFAULTS.volatility && volatility.toUpperCase(),
    parallel !== ROUTINE_DEFAULTS.parallel && `PARALLEL ${parallel.toUpperCase()}`,
    routine.isStrict && 'STRICT',
    routine.isSecurityDefiner && 'SECURITY DEFINER',
    routine.isLeakproof && 'LEAKPROOF',
    cost !== ROUTINE_DEFAULTS.cost && `COST ${cost}`,
    rows !== ROUTINE_DEFAULTS.rows && `ROWS ${rows}`,
  ].filter((word) => word !== false);
}

function settingLine([name, value]: readonly [string, string]): string {
  const values = name === 'search_path' ? parseSearchPath(value, '$user') : [value];
  const shown = (values.length === 0 ? [''] : values).map(quoteLiteral);
  return ` SET ${quoteIdentifier(name)} TO ${shown.join(', ')}`;
}

function quotedBody({ word, body }: RoutineDescriptor): string {
  let tag = `$${word}`;
  while (body.includes(tag)) tag += 'x';
  return `${tag}$${body}${tag}$`;
}
