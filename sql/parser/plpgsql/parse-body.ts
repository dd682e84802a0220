/**
 * Parses a PL/pgSQL body into a syntax tree. Blocks, conditionals and loops are parsed here, and simple statements in
 * `commands.ts`.
 */
import { conditionsNamed } from '../../errors/condition-names.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  Block,
  Body,
  Branch,
  Control,
  Exceptions,
  Handler,
  Iteration,
  Label,
  PlStatement,
  Sql,
} from './ast-plpgsql.ts';
import { BodyReader, SELECT } from './body-reader.ts';
import type { EnclosingRoutine } from './commands.ts';
import { readCommand, readCursorCall, readDynamic, readSqlState } from './commands.ts';
import { readDeclarations } from './declarations.ts';
import { findVariable, withName } from './names.ts';
import { withoutQuotedPassword } from '../../errors/hidden-passwords.ts';

const ENDS = new Set(['end', 'else', 'elsif', 'elseif', 'when', 'exception', '']);
/**
 * Name of the hidden variable that holds the operand of a CASE. Its upper-case letters keep it distinct from every
 * unquoted name.
 */
const CASE_OPERAND = '__Case__Variable__';

export function parseBody(text: string, enclosing: EnclosingRoutine): Body {
  try {
    return new BodyParser(text, enclosing).body();
  } catch (error) {
    throw withoutQuotedPassword(error, text);
  }
}

class BodyParser {
  readonly #reader: BodyReader;
  readonly #enclosing: EnclosingRoutine;
  /** Labels of the enclosing blocks and loops, with the innermost last. */
  readonly #labels: Label[] = [];

  constructor(text: string, enclosing: EnclosingRoutine) {
    this.#reader = new BodyReader(text, enclosing.names, enclosing.slotCount);
    this.#enclosing = enclosing;
  }

  body(): Body {
    const reader = this.#reader;
    let conflict: Body['conflict'];
    let printsStrictParameters: boolean | undefined;
    while (reader.skip('#')) {
      const option = reader.expect('variable_conflict', 'print_strict_params', 'option');
      if (option === 'option') reader.name();
      else if (option === 'print_strict_params')
        printsStrictParameters = reader.expect('on', 'off') === 'on';
      else conflict = reader.expect('error', 'use_variable', 'use_column');
    }
    const block = this.#block(this.#labelName());
    reader.skip(';');
    if (!reader.isAtEnd) throw reader.syntaxError();
    const { slotCount, types, shadowing } = reader;
    return { block, slotCount, types, conflict, printsStrictParameters, shadowing };
  }

  #labelName(): string | undefined {
    const reader = this.#reader;
    if (!reader.skip('<<')) return undefined;
    const name = reader.name();
    reader.expect('>>');
    return name;
  }

  #within<Result>(label: Label, read: () => Result): Result {
    this.#labels.push(label);
    const result = this.#reader.nested(read);
    this.#labels.pop();
    return result;
  }

  #block(name: string | undefined): Block {
    const reader = this.#reader;
    const label = { name, isLoop: false };
    return this.#within(label, (): Block => {
      const declarations = reader.word() === 'declare' ? readDeclarations(reader, name) : [];
      const { line } = reader;
      reader.expect('begin');
      const statements = this.#statements();
      const exceptions = reader.skip('exception') ? this.#exceptions(name) : undefined;
      reader.expect('end');
      this.#endLabel(name);
      return { kind: 'block', line, label, declarations, statements, exceptions };
    });
  }

  #endLabel(name: string | undefined): void {
    const reader = this.#reader;
    if (!reader.isName()) return;
    const { offset } = reader;
    const end = reader.name();
    if (end === name) return;
    const mismatch =
      name === undefined ? 'specified for unlabeled block' : `differs from block's label "${name}"`;
    throw reader.error(`end label "${end}" ${mismatch}`, offset);
  }

  #exceptions(label: string | undefined): Exceptions {
    const reader = this.#reader;
    const sqlState = reader.newVariable({ name: 'sqlstate', isConstant: true });
    const sqlErrm = reader.newVariable({ name: 'sqlerrm', isConstant: true });
    reader.names = withName(withName(reader.names, label, sqlState), label, sqlErrm);
    const handlers: Handler[] = [];
    do {
      reader.expect('when');
      const conditions = this.#condition();
      while (reader.skip('or')) conditions.push(...this.#condition());
      reader.expect('then');
      handlers.push({ conditions, statements: this.#statements() });
    } while (reader.word() === 'when');
    return { handlers, sqlState, sqlErrm };
  }

  #condition(): string[] {
    const reader = this.#reader;
    if (reader.skip('sqlstate')) return [readSqlState(reader)];
    const name = reader.name();
    return name === 'others' ? [name] : [...conditionsNamed(name)];
  }

  #statements(): PlStatement[] {
    const reader = this.#reader;
    const statements: PlStatement[] = [];
    while (!ENDS.has(reader.word())) {
      if (reader.word() === ';') throw reader.syntaxError();
      const label = this.#labelName();
      const { line } = reader;
      const control = this.#control(label);
      if (control === undefined && label !== undefined) throw reader.syntaxError();
      statements.push({ line, ...(control ?? readCommand(reader, this.#enclosing)) });
      if (reader.isAtEnd && control === undefined) {
        throw reader.syntaxError('unexpected end of function definition');
      }
      reader.expect(';');
    }
    return statements;
  }

  #control(label: string | undefined): Control | undefined {
    const reader = this.#reader;
    const word = reader.word();
    if (word === 'declare' || word === 'begin') return this.#block(label);
    if (['loop', 'while', 'for', 'foreach'].includes(word)) return this.#loop(label);
    if (label !== undefined || [':=', '='].includes(reader.word(1))) return undefined;
    switch (word) {
      case 'if':
        return reader.nested(() => this.#if());
      case 'case':
        return reader.nested(() => this.#case());
      case 'exit':
      case 'continue':
        return this.#exit(word);
      case 'return':
        return ['next', 'query'].includes(reader.word(1)) ? undefined : this.#return();
      default:
        return undefined;
    }
  }

  #branch(condition: Sql): Branch {
    this.#reader.expect('then');
    return { condition, statements: this.#statements() };
  }

  #if(): Control {
    const reader = this.#reader;
    const branches: Branch[] = [];
    reader.next();
    do branches.push(this.#branch(reader.expression('then')));
    while (reader.skip('elsif', 'elseif'));
    const otherwise = reader.skip('else') ? this.#statements() : [];
    reader.expect('end');
    reader.expect('if');
    return { kind: 'if', branches, otherwise };
  }

  #case(): Control {
    const reader = this.#reader;
    reader.next();
    const value = reader.word() === 'when' ? undefined : reader.expression('when');
    const operand = value && { value, variable: reader.newVariable({ name: CASE_OPERAND }) };
    if (operand !== undefined) reader.names = withName(reader.names, undefined, operand.variable);
    const condition = (): Sql => {
      if (operand === undefined) return reader.expression('then');
      const { text, start } = reader.until('then');
      return reader.sql({ text: `${text})`, start }, `${SELECT}"${CASE_OPERAND}" IN (`);
    };
    const branches: Branch[] = [];
    while (reader.skip('when')) branches.push(this.#branch(condition()));
    const otherwise = reader.skip('else') ? this.#statements() : undefined;
    reader.expect('end');
    reader.expect('case');
    return { kind: 'case', operand, branches, otherwise };
  }

  #loop(name: string | undefined): Control {
    const reader = this.#reader;
    const label = { name, isLoop: true };
    return this.#within(label, (): Control => {
      const iteration = this.#iteration(name);
      reader.expect('loop');
      const statements = this.#statements();
      reader.expect('end');
      reader.expect('loop');
      this.#endLabel(name);
      return { kind: 'loop', label, iteration, statements };
    });
  }

  #iteration(label: string | undefined): Iteration {
    const reader = this.#reader;
    if (reader.skip('while')) return { kind: 'while', condition: reader.expression('loop') };
    if (reader.skip('for')) return this.#for(label);
    if (!reader.skip('foreach')) return { kind: 'always' };
    const targets = reader.list(() => reader.target());
    const slice = reader.skip('slice') ? Number(reader.next().value) : 0;
    if (!Number.isInteger(slice)) throw reader.syntaxError();
    reader.expect('in');
    reader.expect('array');
    return { kind: 'elements', targets, slice, array: reader.expression('loop') };
  }

  #for(label: string | undefined): Iteration {
    const reader = this.#reader;
    const own = this.#ownLoopVariable();
    if (own === undefined) {
      const { offset } = reader;
      if (findVariable(reader.names, [reader.peek()?.value ?? '']) === undefined) {
        const message =
          'loop variable of loop over rows must be a record variable or list of scalar variables';
        const isOverVariable = reader.word(3) === 'loop' && reader.isName(2);
        if (reader.word(1) === 'in' && isOverVariable) {
          const at = reader.peek(2)?.startOffset;
          throw reader.error('cursor FOR loop must use a bound cursor variable', at);
        }
        if (reader.word(1) === 'in') throw reader.error(message, offset);
      }
      const targets = reader.list(() => reader.target());
      reader.expect('in');
      const source = reader.skip('execute')
        ? readDynamic(reader, 'loop')
        : ({ kind: 'query', query: reader.sql(reader.until('loop')) } as const);
      return { kind: 'rows', targets, source };
    }
    const variable = reader.newVariable({ name: reader.name() });
    reader.expect('in');
    const iteration: Iteration =
      own === 'cursor'
        ? { kind: 'rows', targets: [{ variable, fields: [] }], source: readCursorCall(reader) }
        : { kind: 'integers', variable, ...this.#bounds() };
    reader.names = withName(reader.names, label, variable);
    return iteration;
  }

  /** Detects a FOR loop over integers or over a bound cursor. These loops declare their own loop variable. */
  #ownLoopVariable(): 'integers' | 'cursor' | undefined {
    const reader = this.#reader;
    if (reader.word(1) !== 'in') return undefined;
    const first = findVariable(reader.names, [reader.peek(2)?.value ?? '']);
    if (reader.isName(2) && first?.variable.cursor !== undefined) return 'cursor';
    for (let at = 2; !['loop', ';', ''].includes(reader.word(at)); at++) {
      if (reader.word(at) === '..') return 'integers';
    }
    return undefined;
  }

  #bounds(): Omit<Extract<Iteration, { kind: 'integers' }>, 'kind' | 'variable'> {
    const reader = this.#reader;
    const isReverse = reader.skip('reverse');
    const from = reader.expression('..');
    reader.next();
    const to = reader.expression('loop', 'by');
    return { isReverse, from, to, by: reader.skip('by') ? reader.expression('loop') : undefined };
  }

  #exit(kind: 'exit' | 'continue'): Control {
    const reader = this.#reader;
    const start = reader.next().startOffset;
    const { offset } = reader;
    const name = reader.isName() && reader.word() !== 'when' ? reader.name() : undefined;
    const label = this.#labels.findLast((each) =>
      name === undefined ? each.isLoop : each.name === name,
    );
    if (label === undefined && name === undefined) {
      const unless = kind === 'exit' ? ', unless it has a label' : '';
      throw reader.error(`${kind.toUpperCase()} cannot be used outside a loop${unless}`, start);
    }
    if (label === undefined) {
      const message = `there is no label "${name}" attached to any block or loop enclosing this statement`;
      throw reader.error(message, offset);
    }
    if (kind === 'continue' && !label.isLoop) {
      throw reader.error(`block label "${name}" cannot be used in CONTINUE`, offset);
    }
    return { kind, label, condition: reader.skip('when') ? reader.expression(';') : undefined };
  }

  #return(): Control {
    const reader = this.#reader;
    const { returns, returnsSet } = this.#enclosing;
    reader.next();
    if (returns === 'value' && !returnsSet)
      return { kind: 'return', value: reader.expression(';') };
    if (reader.word() === ';') return { kind: 'return', value: undefined };
    const place = {
      value: '',
      void: 'function returning void',
      procedure: 'a procedure',
      outputs: 'function with OUT parameters',
    }[returns];
    const message = `RETURN cannot have a parameter in ${returnsSet ? 'function returning set' : place}`;
    const state = returns === 'procedure' ? SQLSTATE.SYNTAX_ERROR : SQLSTATE.DATATYPE_MISMATCH;
    const hint = returnsSet ? 'Use RETURN NEXT or RETURN QUERY.' : undefined;
    throw reader.error(message, reader.offset, state).with({ hint });
  }
}
