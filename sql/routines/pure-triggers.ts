/**
 * Recognizes *pure* triggers, which only compute or reject their row, as in `NEW.updated_at := now()`. Such a trigger
 * cannot tell whether the statement's earlier rows have been written, or its later rows computed.
 *
 * The test is syntactic, so it misses a routine that hides behind an operator, a cast or the name of a built-in
 * function. That routine still sees the earlier rows, because buffered rows are written before its SQL runs.
 */
import { attempt } from '../../base/kv/read-filter.ts';
import { WAITING_FUNCTIONS } from '../algebra/walk.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../catalog/routines/routines.ts';
import { functionsWhere } from '../functions/scalar-functions.ts';
import type { FunctionCall } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import type { PlStatement } from '../parser/plpgsql/ast-plpgsql.ts';
import { isCall, nodesIn, nodesOf } from './body-nodes.ts';

const PURE_STATEMENTS: readonly PlStatement['kind'][] = [
  'if',
  'case',
  'assignment',
  'return',
  'assert',
  'null',
];

const known = new WeakMap<object, boolean>();

/** `routine` is undefined for a built-in trigger function. */
export function isPureTrigger(
  { when }: TriggerDescriptor,
  routine: RoutineDescriptor | undefined,
): boolean {
  if (when !== undefined && !isPure(when, () => nodesIn(parseExpression(when.sql)))) return false;
  return (
    routine === undefined ||
    (routine.language === 'plpgsql' && isPure(routine, () => nodesOf(routine)))
  );
}

function isPure(source: object, nodes: () => readonly object[]): boolean {
  const answer = known.get(source) ?? attempt(() => nodes().every(isPureNode)) ?? false;
  known.set(source, answer);
  return answer;
}

function isPureNode(node: object): boolean {
  if (isCall(node)) return isPureCall(node);
  if (!('kind' in node)) return true;
  if (!('line' in node)) return node.kind !== 'table ref' && !('query' in node);
  const statement = node as PlStatement;
  if (statement.kind === 'block') return statement.exceptions === undefined;
  if (statement.kind === 'raise') return statement.level === 'exception';
  return PURE_STATEMENTS.includes(statement.kind);
}

function isPureCall({ schema = 'pg_catalog', name }: FunctionCall): boolean {
  if (schema !== 'pg_catalog' || WAITING_FUNCTIONS.has(name)) return false;
  if (name === 'clock_timestamp') return true;
  const { functions } = functionsWhere((each) => each === name);
  return functions.length > 0 && functions.every(({ volatility }) => volatility !== 'volatile');
}
