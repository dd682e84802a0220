/** Reorders named arguments, as in `make_interval(1, days => 10)`, into the parameter order of a built-in function. */
import { undefinedFunction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { parameterNames, regexpParameterNames } from '../../functions/parameter-names.ts';
import type { Expr, FunctionCall } from '../../parser/ast/ast.ts';
import { displayName } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';

export function argumentsInOrder(binder: ExprBinder, call: FunctionCall): readonly Expr[] {
  const { ctx } = binder;
  if (call.argNames.length === 0) return call.args;
  const parameters = parameterNames(call.name) ?? regexpParameterNames(call.name, call.argNames);
  if (parameters === undefined) {
    throw ctx.refused('named arguments are not supported for this function', call.position);
  }
  checkArgumentNames(ctx, call);
  const { names, missing: value } = parameters;
  const ordered: (Expr | undefined)[] = [];
  for (const [i, arg] of call.args.entries()) {
    const name = call.argNames[i];
    const place = name === undefined ? i : names.indexOf(name);
    if (place < 0 || ordered[place] !== undefined) throw missing(binder, call);
    ordered[place] = arg;
  }
  return Array.from(ordered, (arg) => {
    if (arg !== undefined) return arg;
    if (value === undefined) throw missing(binder, call);
    return { kind: 'string', value, position: call.position };
  });
}

export function checkArgumentNames(ctx: BindContext, { args, argNames }: FunctionCall): void {
  for (const [i, { position }] of args.entries()) {
    const name = argNames[i];
    if (name === undefined && argNames.slice(0, i).some((each) => each !== undefined)) {
      const message = 'positional argument cannot follow named argument';
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
    }
    if (name !== undefined && argNames.indexOf(name) < i) {
      throw ctx.error(
        SQLSTATE.SYNTAX_ERROR,
        `argument name "${name}" used more than once`,
        position,
      );
    }
  }
}

function missing(binder: ExprBinder, { name, args, argNames, position }: FunctionCall): Error {
  const shown = args.map((arg, i) => {
    const type = displayName(binder.bind(arg).type);
    return argNames[i] === undefined ? type : `${argNames[i]} => ${type}`;
  });
  return undefinedFunction(`${name}(${shown.join(', ')})`).at(binder.ctx.text, position);
}
