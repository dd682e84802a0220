/** Compiles PL/pgSQL blocks, including their declarations and exception handlers, and the IF and CASE statements. */
import { must } from '../../base/assert.ts';
import { bindVariableType } from '../binder/declared-types.ts';
import { SqlError, datatypeMismatch } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Block, Branch, Control, Declaration } from '../parser/plpgsql/ast-plpgsql.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT } from '../types/sql-type.ts';
import { noArrayType } from '../functions/polymorphic-types.ts';
import { displayName, arrayOf } from '../types/type-registry.ts';
import type { Activation } from './activation.ts';
import { GuardedBlock } from './activation.ts';
import type { Address } from './code.ts';
import type { Compiler } from './compiler.ts';
import { Site } from './site.ts';
import { assign, typeOfTarget } from './targets.ts';
import { isCollatable } from '../types/text/collation.ts';

export function compileBlock(compiler: Compiler, block: Block): void {
  const { code } = compiler;
  const { line, label, declarations, statements, exceptions } = block;
  for (const declaration of declarations) {
    code.place = `line ${declaration.line} during statement block local variable initialization`;
    compileDeclaration(compiler, declaration);
  }
  const exit = code.address();
  compiler.labels.set(label, { exit });
  if (exceptions === undefined) compiler.statements(statements);
  else {
    const { handlers, sqlState, sqlErrm } = exceptions;
    const catches = handlers.map(({ conditions }) => ({ conditions, address: code.address() }));
    code.place = `line ${line} during statement block entry`;
    code.emit(({ host, open }) => open.push(new GuardedBlock(host.subtransaction(), catches)));
    code.within(() => {
      compiler.statements(statements);
      code.jump(exit);
      handlers.forEach((handler, i) => {
        code.mark(must(catches[i]).address);
        code.emit((activation) => {
          const error = must(activation.handled);
          activation.declare(sqlState.slot, TEXT, error.sqlState);
          activation.declare(sqlErrm.slot, TEXT, error.message);
        });
        compiler.statements(handler.statements);
        code.jump(exit);
      });
    });
  }
  code.mark(exit);
}

function compileDeclaration(compiler: Compiler, declaration: Declaration): void {
  const { variable } = declaration;
  const typeOf = collatedType(compiler, declaration);
  const value = declaration.value && compiler.expression(declaration.value);
  const first = variable.cursor === undefined ? null : variable.name;
  const target = { variable, fields: [] };
  compiler.code.emit((activation) => {
    const type = typeOf(activation);
    activation.declare(variable.slot, type, first);
    if (value !== undefined) assign(activation, target, value.typed(activation));
    // Assign NULL explicitly so that the domain's constraints can reject it.
    else if (type.domain !== undefined) assign(activation, target, { type: TEXT, value: null });
  });
}

/**
 * Returns the variable's declared type with a collation: that of its COLLATE clause, else that of the type, else that
 * of the routine's arguments.
 */
function collatedType(
  compiler: Compiler,
  declaration: Declaration,
): (activation: Activation) => SqlType {
  const typeOf = declaredType(declaration);
  const declared = declaration.collation && compiler.expression(declaration.collation);
  return (activation) => {
    const type = typeOf(activation);
    const collation =
      declared?.typed(activation).type.collation ?? type.collation ?? activation.collation;
    if (collation === type.collation || collation === undefined) return type;
    if (isCollatable(type)) return { ...type, collation: { ...collation, isExplicit: false } };
    if (declared === undefined) return type;
    throw datatypeMismatch(`collations are not supported by type ${displayName(type)}`);
  };
}

export function declaredType({
  variable,
  type,
}: Pick<Declaration, 'variable' | 'type'>): (activation: Activation) => SqlType {
  if (type.kind === 'array of') {
    const elementIn = declaredType({ variable, type: type.element });
    // Cached bindings compare the types of variables by identity.
    let last: { readonly element: SqlType; readonly array: SqlType | undefined } | undefined;
    return (activation) => {
      const element = elementIn(activation);
      if (element.name === 'array' && element.domain === undefined) return element;
      if (last?.element !== element) last = { element, array: arrayOf(element) };
      if (last.array === undefined) throw noArrayType(element);
      return last.array;
    };
  }
  if (type.kind === 'variable') return (activation) => typeOfTarget(activation, type.target);
  const written = type.kind === 'column' ? type.column : type.name;
  const site = Site.of({ text: '', names: undefined }, 'error', (ctx) =>
    bindVariableType(ctx, variable.name, written, type.kind === 'row of'),
  );
  return (activation) => site.get(activation);
}

export function compileIf(compiler: Compiler, statement: Extract<Control, { kind: 'if' }>): void {
  const end = compileBranches(compiler, statement.branches);
  compiler.statements(statement.otherwise);
  compiler.code.mark(end);
}

export function compileCase(
  compiler: Compiler,
  { operand, branches, otherwise }: Extract<Control, { kind: 'case' }>,
): void {
  const { code } = compiler;
  if (operand !== undefined) {
    const expression = compiler.expression(operand.value);
    code.emit((activation) => {
      const { type, value } = expression.typed(activation);
      activation.declare(operand.variable.slot, type, value);
    });
  }
  const end = compileBranches(compiler, branches);
  if (otherwise !== undefined) compiler.statements(otherwise);
  else {
    code.emit(() => {
      const hint = 'CASE statement is missing ELSE part.';
      throw new SqlError(SQLSTATE.CASE_NOT_FOUND, 'case not found', { hint });
    });
  }
  code.mark(end);
}

/**
 * Emits the conditional branches of IF or CASE. The code emitted next runs if no condition is true. Returns the address
 * that the branches jump to when they finish, which the caller must mark.
 */
function compileBranches(compiler: Compiler, branches: readonly Branch[]): Address {
  const { code } = compiler;
  const { place } = code;
  const end = code.address();
  for (const branch of branches) {
    const next = code.address();
    const condition = compiler.expression(branch.condition);
    code.emit((activation) => {
      if (!condition.isTrue(activation)) activation.jump(next);
    });
    compiler.statements(branch.statements);
    code.jump(end);
    code.mark(next);
    code.place = place;
  }
  return end;
}
