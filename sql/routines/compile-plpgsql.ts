/**
 * Compiles a PL/pgSQL routine into a program. This file sets up the initial variables and dispatches on the kind of
 * each statement.
 */
import { must, unreachable } from '../../base/assert.ts';
import { type RoutineDescriptor, isEventTriggerFunction } from '../catalog/routines/routines.ts';
import { isOutput, isTriggerFunction, routineSignature } from '../catalog/routines/routines.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Body, Command, PlStatement } from '../parser/plpgsql/ast-plpgsql.ts';
import { withName } from '../parser/plpgsql/names.ts';
import type { EnclosingRoutine } from '../parser/plpgsql/commands.ts';
import { parseBody } from '../parser/plpgsql/parse-body.ts';
import { BOOL } from '../types/sql-type.ts';
import { ANONYMOUS_ID } from './anonymous.ts';
import type { Program } from './code.ts';
import { Code } from './code.ts';
import { compileBlock, compileCase, compileIf } from './compile-blocks.ts';
import { compileClose, compileFetch, compileOpen } from './compile-cursors.ts';
import { compileLoop } from './compile-loops.ts';
import {
  compileAssert,
  compileDiagnostics,
  compileRaise,
  compileRaiseAgain,
} from './compile-messages.ts';
import {
  compileReturn,
  compileReturnNext,
  compileReturnQuery,
  outputsOf,
} from './compile-results.ts';
import { compileCall, compileEnd, compilePerform, compileSql } from './compile-sql.ts';
import type { Compiler } from './compiler.ts';
import { Expression } from './expression.ts';
import { initialVariables, parameterNames } from './initial-variables.ts';
import { compileAssignment } from './compile-assignments.ts';

const bodies = new WeakMap<RoutineDescriptor, Body>();

/** Returns the slots that follow the routine's parameters or trigger variables: FOUND, `$0` and a scratch slot. */
function builtInSlots(routine: RoutineDescriptor): Record<'found' | 'result' | 'spare', number> {
  const found = initialVariables(routine).length;
  return { found, result: found + 1, spare: found + 2 };
}

/** Returns the routine's parsed body, which is cached. Throws if the body has a syntax error. */
export function bodyOf(routine: RoutineDescriptor): Body {
  let body = bodies.get(routine);
  if (body === undefined) {
    const { found, result, spare } = builtInSlots(routine);
    const given = initialVariables(routine);
    const withFound = withName(undefined, routine.name, { slot: found, name: 'found' });
    const own = withName(withFound, routine.name, { slot: result, name: '$0' });
    const names = parameterNames(routine, given, own);
    const { returnsSet } = routine;
    const enclosing = { names, slotCount: spare + 1, returns: returnsOf(routine), returnsSet };
    bodies.set(routine, (body = parseBody(routine.body, enclosing)));
  }
  return body;
}

function returnsOf({ word, parameters, result }: RoutineDescriptor): EnclosingRoutine['returns'] {
  if (word === 'procedure') return 'procedure';
  if (parameters.some(isOutput)) return 'outputs';
  return result.name === 'void' || isEventTriggerFunction({ result }) ? 'void' : 'value';
}

export function compilePlpgsql(routine: RoutineDescriptor): Program {
  const { block, conflict, printsStrictParameters, slotCount } = bodyOf(routine);
  const { found, result } = builtInSlots(routine);
  const code = new Code();
  const outputs = routine.parameters.flatMap((parameter, slot) =>
    isOutput(parameter) ? slot : [],
  );
  const compiler: Compiler = {
    code,
    routine,
    conflict,
    printsStrictParameters,
    found,
    outputs,
    end: code.address(),
    labels: new Map(),
    expression: (sql) => new Expression(sql, conflict),
    statements: (statements) => statements.forEach((each) => compileStatement(compiler, each)),
  };
  code.emit((activation) => {
    activation.declare(found, BOOL, false);
    activation.declare(result, activation.resultType, null);
  });
  compileBlock(compiler, block);
  code.place = '';
  if (returnsOf(routine) === 'value' && !routine.returnsSet) {
    const what = isTriggerFunction(routine) ? 'trigger procedure' : 'function';
    code.emit(() => {
      const state = SQLSTATE.FUNCTION_EXECUTED_NO_RETURN_STATEMENT;
      throw new SqlError(state, `control reached end of ${what} without RETURN`);
    });
  }
  code.mark(compiler.end);
  if (outputs.length > 0 || routine.result.name === 'void') {
    code.emit((activation) => {
      activation.result = outputs.length > 0 ? outputsOf(activation, compiler) : '';
    });
  }
  const name = routine.id === ANONYMOUS_ID ? routine.name : routineSignature(routine);
  return { instructions: code.finish(), slotCount, title: `PL/pgSQL function ${name}` };
}

/** Returns the statement's name as it appears in error contexts. */
function titleOf(statement: PlStatement): string {
  switch (statement.kind) {
    case 'assignment':
      return statement.kind;
    case 'sql':
      return statement.source.kind === 'dynamic' ? 'EXECUTE' : 'SQL statement';
    case 'raise again':
      return 'RAISE';
    case 'call':
      return statement.sql.parsed.statement.kind.toUpperCase();
    case 'diagnostics':
      return statement.isStacked ? 'GET STACKED DIAGNOSTICS' : 'GET DIAGNOSTICS';
    case 'fetch':
      return statement.targets === undefined ? 'MOVE' : 'FETCH';
    default:
      return statement.kind.toUpperCase();
  }
}

function compileStatement(compiler: Compiler, statement: PlStatement): void {
  const { code } = compiler;
  code.place = `line ${statement.line} at ${titleOf(statement)}`;
  switch (statement.kind) {
    case 'block':
      compileBlock(compiler, statement);
      break;
    case 'if':
      compileIf(compiler, statement);
      break;
    case 'case':
      compileCase(compiler, statement);
      break;
    case 'loop':
      compileLoop(compiler, statement);
      break;
    case 'exit':
    case 'continue': {
      const to = must(compiler.labels.get(statement.label)?.[statement.kind]);
      const condition = statement.condition && compiler.expression(statement.condition);
      code.emit((activation) => {
        if (condition?.isTrue(activation) !== false) activation.jump(to);
      });
      break;
    }
    case 'return':
      compileReturn(compiler, statement.value);
      break;
    default:
      compileCommand(compiler, statement);
  }
}

function compileCommand(compiler: Compiler, command: Command): void {
  switch (command.kind) {
    case 'assignment':
      compileAssignment(compiler, command, builtInSlots(compiler.routine).spare);
      break;
    case 'return next':
      compileReturnNext(compiler, command.value);
      break;
    case 'return query':
      compileReturnQuery(compiler, command.source);
      break;
    case 'raise':
      compileRaise(compiler, command);
      break;
    case 'raise again':
      compileRaiseAgain(compiler);
      break;
    case 'assert':
      compileAssert(compiler, command);
      break;
    case 'diagnostics':
      compileDiagnostics(compiler, command);
      break;
    case 'sql':
      compileSql(compiler, command);
      break;
    case 'perform':
      compilePerform(compiler, command.sql);
      break;
    case 'call':
      compileCall(compiler, command.sql);
      break;
    case 'open':
      compileOpen(compiler, command);
      break;
    case 'fetch':
      compileFetch(compiler, command);
      break;
    case 'close':
      compileClose(compiler, command);
      break;
    case 'commit':
    case 'rollback':
      compileEnd(compiler, command);
      break;
    case 'null':
      break;
    default:
      unreachable(command);
  }
}
