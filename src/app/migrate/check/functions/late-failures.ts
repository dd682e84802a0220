/** Finds the expressions that Quorate compiles, but refuses when it evaluates them. */
import type { Expr, FunctionCall } from '../../../../../sql/parser/ast/ast.ts';
import { quoteLiteral } from '../../../../../sql/parser/print/print.ts';
import { isCall, nodesIn } from '../../../../../sql/routines/body-nodes.ts';
import type { StatementTrial } from './statement-trial.ts';

export interface Failure {
  readonly reason: string;
  readonly code: string;
}

/** These functions exist in Quorate, but fail whenever they are called. */
const ALWAYS_REFUSED = new Set(['pg_backup_start', 'pg_create_physical_replication_slot']);

/** The arguments that name an encoding or a cipher, and a harmless call in which `?` stands for such a name. */
const NAMING_ARGUMENTS: readonly (readonly [name: RegExp, indexes: number[], probe: string])[] = [
  [/^convert(?:_from|_to)?$/, [1, 2], "pg_catalog.convert_to('', ?)"],
  [/^(?:en|de)crypt$/, [2], "pg_catalog.encrypt('', 'key', ?)"],
  [/^(?:en|de)crypt_iv$/, [3], "pg_catalog.encrypt('', 'key', ?)"],
];

/** `(0,0)` is the only position that Quorate knows in every session. */
const ROW_POSITION = /^\((?!0, *0\))\d+, *\d+\)$/;
/** Matches the end of a literal with the boundary of a block, which any session can use in a range. */
const BLOCK_BOUND = /, *(?:0|65535)\)$/;
const ORDERINGS = new Set(['<', '<=', '>', '>=']);

export async function lateFailuresIn(tree: object, trial: StatementTrial): Promise<Failure[]> {
  const nodes = nodesIn(tree);
  const failures: Failure[] = [];
  for (const call of nodes.filter(isCall)) failures.push(...(await failuresOf(call, trial)));
  if ((nodes as readonly Expr[]).some(splitsByPosition))
    failures.push({ reason: 'a ctid is not a physical position', code: '55000' });
  return failures;
}

async function failuresOf({ name, args }: FunctionCall, trial: StatementTrial): Promise<Failure[]> {
  if (ALWAYS_REFUSED.has(name))
    return [{ reason: `function ${name} is not supported`, code: '0A000' }];
  const constants = args.map(constantOf);
  const [, indexes = [], probe = ''] =
    NAMING_ARGUMENTS.find(([pattern]) => pattern.test(name)) ?? [];
  const outcomes = [];
  for (const value of indexes.flatMap((i) => constants[i] ?? []))
    outcomes.push(await trial.run(`SELECT ${probe.replace('?', () => quoteLiteral(value))}`));
  const [setting, value] = constants;
  const isSetting = name === 'set_config' || (name === 'current_setting' && args.length === 1);
  if (isSetting && setting !== undefined) {
    const call =
      value === undefined
        ? `current_setting(${quoteLiteral(setting)})`
        : `set_config(${quoteLiteral(setting)}, ${quoteLiteral(value)}, true)`;
    outcomes.push(await trial.useSetting(setting, `SELECT pg_catalog.${call}`));
  }
  return outcomes.flatMap((each) =>
    each.error !== undefined && each.inPostgres === 'accepted' ? each.error : [],
  );
}

/** Whether the expression compares `ctid` with a written position, or orders it against a computed one. */
function splitsByPosition(expr: Expr): boolean {
  let operands: readonly Expr[];
  if (expr.kind === 'binary') operands = [expr.left, expr.right];
  else if (expr.kind === 'between') operands = [expr.operand, expr.low, expr.high];
  else if (expr.kind === 'in list') operands = [expr.operand, ...expr.items];
  else return false;
  if (!operands.some((each) => each.kind === 'column ref' && each.parts.at(-1) === 'ctid'))
    return false;
  const isRange = expr.kind === 'binary' ? ORDERINGS.has(expr.operator) : expr.kind === 'between';
  return operands.some((each) => {
    if (isRange && nodesIn(each).some((node) => BLOCK_BOUND.test(constantOf(node as Expr) ?? '')))
      return false;
    const constant = constantOf(each);
    if (constant !== undefined) return ROW_POSITION.test(constant);
    return isRange && nodesIn(each).some(isPositionTemplate);
  });
}

/** Matches the literal in `format('(%s,0)', block)::tid` and in `('(' || block || ',0)')::tid`. */
function isPositionTemplate(node: object): boolean {
  return /^\((?:%s|$)/.test(constantOf(node as Expr) ?? '');
}

/** Returns the value of a string literal, with or without a cast. */
function constantOf(expr: Expr): string | undefined {
  if (expr.kind === 'cast') return constantOf(expr.operand);
  return expr.kind === 'string' ? expr.value : undefined;
}
