/**
 * Recognizes calls of the SQL/JSON functions. Their names are not keywords, so a call without any clause, such as
 * `json_value(a, b)`, is parsed as an ordinary call and may also mean a user-defined function.
 */
import type { FunctionCall, JsonClauses, TypeName } from './ast.ts';

/** The least and greatest number of arguments in a call without clauses. */
const PLAIN_ARGUMENTS: ReadonlyMap<string, readonly [number, number] | undefined> = new Map([
  ['json', [1, 1]],
  ['json_scalar', [1, 1]],
  ['json_serialize', [1, 1]],
  ['json_object', [0, 0]],
  ['json_array', [0, Infinity]],
  ['json_objectagg', undefined],
  ['json_arrayagg', [1, 1]],
  ['json_exists', [2, 2]],
  ['json_value', [2, 2]],
  ['json_query', [2, 2]],
  ['json_table', undefined],
]);

export function isSqlJsonName(name: string): boolean {
  return PLAIN_ARGUMENTS.has(name);
}

export function isSqlJsonAggregate(name: string): boolean {
  return name === 'json_arrayagg' || name === 'json_objectagg';
}

/** Checks whether the call has the form of an SQL/JSON function. */
export function isSqlJsonCall(call: FunctionCall): boolean {
  if (call.json !== undefined) return true;
  const counts = call.schema === undefined ? PLAIN_ARGUMENTS.get(call.name) : undefined;
  if (counts === undefined || call.argNames.length > 0) return false;
  if (call.isStar || call.isDistinct || call.isVariadic || call.withinGroup.length > 0)
    return false;
  return call.args.length >= counts[0] && call.args.length <= counts[1];
}

/** Spells out a default clause, so that a stored call cannot come to mean a function that a user creates later. */
export function withExplicitClause(call: FunctionCall): FunctionCall {
  if (call.json !== undefined || !isSqlJsonCall(call)) return call;
  const json = defaultClause(call);
  return json === undefined ? call : { ...call, schema: 'pg_catalog', json };
}

function defaultClause({ name, args, position }: FunctionCall): JsonClauses | undefined {
  const type = (of: string): TypeName => {
    return {
      schema: undefined,
      name: of,
      modifiers: [],
      intervalFields: undefined,
      arrayDimensions: 0,
      position,
    };
  };
  switch (name) {
    case 'json_value':
    case 'json_serialize':
      return { returning: type('text') };
    case 'json_query':
      return { returning: type('jsonb') };
    case 'json_exists':
      return { onError: { action: 'false', position } };
    case 'json_array':
      return args.length === 0 ? { returning: type('json') } : { onNull: 'absent' };
    default:
      return undefined;
  }
}
