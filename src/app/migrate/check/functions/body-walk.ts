/**
 * Compiles every statement and expression of one function's body, in the order of its text. It tracks the types of the
 * variables, including the columns that each query gives to a `record`.
 */
import { SqlError } from '../../../../../sql/errors/sql-error.ts';
import type { Statement } from '../../../../../sql/parser/ast/ast-statement.ts';
import { parseStatements } from '../../../../../sql/parser/parse.ts';
import { plannedOf } from '../../../../../sql/parser/planned-statement.ts';
import type * as Pl from '../../../../../sql/parser/plpgsql/ast-plpgsql.ts';
import type { Names } from '../../../../../sql/parser/plpgsql/names.ts';
import { withName } from '../../../../../sql/parser/plpgsql/names.ts';
import { printType, quoteAlways } from '../../../../../sql/parser/print/print.ts';
import type { ResultColumn } from '../../server.ts';
import type { Failure } from './late-failures.ts';
import { lateFailuresIn } from './late-failures.ts';
import type { NamedType, BodyContext, VariableType } from './standalone-sql.ts';
import { standalone } from './standalone-sql.ts';
import type { Outcome, StatementTrial } from './statement-trial.ts';

export interface Refusal extends Failure {
  /** Such as `line 4`. */
  readonly place: string;
}

/** The kinds of statements that Quorate parses, but checks only when they run. */
const CHECKED_WHEN_RUN = /^(?:do$|copy|create|alter|grant|prepare|declare|text search)/;
const TEXT: NamedType = { name: 'text', isRow: false };
const INTEGER: NamedType = { name: 'integer', isRow: false };

type Columns = readonly ResultColumn[] | undefined;

export interface WalkOptions extends BodyContext {
  readonly trial: StatementTrial;
  /** Whether the first two slots are NEW and OLD. */
  readonly isTrigger: boolean;
  /** Quorate's types by OID, without pseudo-types. */
  readonly typesByOid: ReadonlyMap<number, NamedType>;
}

export class BodyWalk {
  readonly refusals: Refusal[] = [];
  /** Whether the body has a statement that could not be compiled, such as dynamic SQL. */
  isIncomplete = false;
  readonly #options: WalkOptions;
  readonly #types: Map<number, VariableType>;
  /** The slots of the `record` variables. */
  readonly #records = new Set<number>();
  /** The columns of each cursor variable's query, by slot. */
  readonly #cursors = new Map<number, Columns>();
  #place = '';

  constructor(options: WalkOptions) {
    this.#types = new Map(options.types);
    this.#options = { ...options, types: this.#types };
  }

  /**
   * Compiles the body of a SQL function, or a constant string of `EXECUTE`. Returns the columns of its last statement.
   */
  async script(text: string, names: Names): Promise<Columns> {
    const isBody = this.#place === '';
    let columns: Columns;
    for (const [i, parsed] of parseStatements(text).entries()) {
      if (isBody) this.#place = `statement ${i + 1}`;
      columns = await this.#sql({ text, parsed, names });
    }
    return columns;
  }

  async block({ declarations, statements, exceptions }: Pl.Block): Promise<void> {
    for (const declaration of declarations) await this.#declare(declaration);
    await this.#statements(statements);
    if (exceptions === undefined) return;
    this.#types.set(exceptions.sqlState.slot, TEXT).set(exceptions.sqlErrm.slot, TEXT);
    for (const handler of exceptions.handlers) await this.#statements(handler.statements);
  }

  async #declare({ variable, type, collation, value, line }: Pl.Declaration): Promise<void> {
    this.#place = `line ${line}`;
    const declared = await this.#typeOf(type);
    if (declared === undefined) this.#records.add(variable.slot);
    else this.#types.set(variable.slot, declared);
    await this.#all(collation);
    if (value !== undefined) await this.#assign({ variable, fields: [] }, value);
    for (const parameter of variable.cursor?.parameters ?? []) await this.#declare(parameter);
  }

  async #typeOf(type: Pl.DeclaredType): Promise<VariableType | undefined> {
    if (type.kind === 'array of') {
      const element = await this.#typeOf(type.element);
      if (element === undefined || 'fields' in element) return undefined;
      return this.#typeIn(await this.#compile(`SELECT ARRAY[$1::${element.name}]`));
    }
    if (type.kind === 'variable') {
      const { variable, fields } = type.target;
      const own = this.#types.get(variable.slot);
      if (fields.length === 0 || own === undefined) return own;
      if ('fields' in own) return own.fields.get(fields.join('.'));
      return this.#typeIn(
        await this.#compile(`SELECT ($1::${own.name}).${quoteAlways(...fields)}`),
      );
    }
    if (type.kind !== 'column')
      return this.#typeIn(await this.#compile(`SELECT $1::${printType(type.name)}`));
    const { parts } = type.column;
    const row = quoteAlways(...parts.slice(0, -1));
    return this.#typeIn(
      await this.#compile(`SELECT ($1::${row}).${quoteAlways(...parts.slice(-1))}`),
    );
  }

  #typeIn(columns: Columns): NamedType | undefined {
    return this.#options.typesByOid.get(columns?.[0]?.typeOid ?? 0);
  }

  async #statements(statements: readonly Pl.PlStatement[]): Promise<void> {
    for (const statement of statements) {
      this.#place = `line ${statement.line}`;
      await this.#statement(statement);
    }
  }

  async #statement(statement: Pl.PlStatement): Promise<void> {
    switch (statement.kind) {
      case 'block':
        return this.block(statement);
      case 'if':
      case 'case':
        if (statement.kind === 'case' && statement.operand !== undefined) {
          const { variable, value } = statement.operand;
          this.#setType(variable.slot, this.#typeIn(await this.#sql(value)));
        }
        for (const { condition } of statement.branches) await this.#sql(condition);
        for (const { statements } of statement.branches) await this.#statements(statements);
        return this.#statements(statement.otherwise ?? []);
      case 'loop':
        await this.#iteration(statement.iteration);
        return this.#statements(statement.statements);
      case 'exit':
      case 'continue':
        return this.#all(statement.condition);
      case 'return':
      case 'return next':
        return this.#all(statement.value);
      default:
        return this.#command(statement);
    }
  }

  async #command(command: Pl.Command): Promise<void> {
    switch (command.kind) {
      case 'assignment':
        await this.#assign(command.target, command.value);
        break;
      case 'return query':
        await this.#source(command.source);
        break;
      case 'raise':
        await this.#all(...command.values, ...command.options.map(({ value }) => value));
        break;
      case 'assert':
        await this.#all(command.condition, command.message);
        break;
      case 'sql':
        this.#receive(command.into?.targets, await this.#source(command.source));
        break;
      case 'perform':
      case 'call':
        await this.#sql(command.sql);
        break;
      case 'open':
        this.#cursors.set(command.cursor.slot, await this.#source(command.source));
        break;
      case 'fetch':
        if (typeof command.count === 'object') await this.#sql(command.count);
        this.#receive(command.targets, this.#cursors.get(command.cursor.slot));
        break;
      default:
    }
  }

  async #iteration(iteration: Pl.Iteration): Promise<void> {
    if (iteration.kind === 'while') await this.#sql(iteration.condition);
    else if (iteration.kind === 'elements') await this.#sql(iteration.array);
    else if (iteration.kind === 'integers') {
      await this.#all(iteration.from, iteration.to, iteration.by);
      this.#types.set(iteration.variable.slot, INTEGER);
    } else if (iteration.kind === 'rows') {
      const { source, targets } = iteration;
      // A loop over a cursor declares its own variable.
      if (source.kind === 'cursor')
        for (const { variable } of targets) this.#records.add(variable.slot);
      this.#receive(targets, await this.#source(source));
    }
  }

  async #assign({ variable: { slot }, fields }: Pl.Target, value: Pl.Sql): Promise<void> {
    const type = this.#typeIn(await this.#sql(value));
    if (fields.length === 0 && this.#records.has(slot)) this.#setType(slot, type);
  }

  #receive([target]: readonly Pl.Target[] = [], columns: Columns): void {
    if (target?.fields.length !== 0 || !this.#records.has(target.variable.slot)) return;
    const fields = columns && new Map(columns.map((each) => [each.name, this.#typeIn([each])]));
    this.#setType(target.variable.slot, fields && { fields });
  }

  #setType(slot: number, type: VariableType | undefined): void {
    if (type === undefined) this.#types.delete(slot);
    else this.#types.set(slot, type);
  }

  async #source(source: Pl.RowSource | Pl.CursorCall): Promise<Columns> {
    if (source.kind === 'query') return this.#sql(source.query);
    if (source.kind === 'cursor') {
      await this.#all(...source.args);
      const query = source.cursor.cursor?.query;
      return query && this.#sql(query);
    }
    await this.#sql(source.text);
    // The values of USING get negative slots, which no variable has.
    let names: Names;
    for (const [i, value] of source.using.entries()) {
      names = withName(names, undefined, { slot: -1 - i, name: `$${i + 1}` });
      this.#setType(-1 - i, this.#typeIn(await this.#sql(value)));
    }
    const text = constantOf(source.text.parsed.statement);
    try {
      if (text !== undefined) return await this.script(text, names);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      // PostgreSQL has not checked the string either, so it may be broken in both.
      if (error.sqlState === '0A000') this.#refuse(error.message, error.sqlState);
    }
    this.isIncomplete = true;
    return undefined;
  }

  async #all(...all: readonly (Pl.Sql | undefined)[]): Promise<void> {
    for (const sql of all) if (sql !== undefined) await this.#sql(sql);
  }

  async #sql(sql: Pl.Sql): Promise<Columns> {
    const { trial } = this.#options;
    const { statement, start, end } = sql.parsed;
    const written = sql.text.slice(start, end);
    if (statement.kind === 'set' || statement.kind === 'reset' || statement.kind === 'show')
      return this.#judge(await trial.useSetting(statement.name ?? '', written));
    if (isTemporary(statement)) {
      const { text, isApproximate } = standalone(sql, this.#options, 'nulls');
      const empty = `${text.replace(/\sWITH\s+(?:NO\s+)?DATA\s*$/i, '')} WITH NO DATA`;
      const create = statement.kind === 'create table as' ? empty : written;
      return this.#judge(await trial.run(create, true), isApproximate);
    }
    if (statement.kind === 'unsupported' && statement.missing === undefined)
      this.#refuse(`${statement.phrase} is not supported`, '0A000');
    this.isIncomplete ||= CHECKED_WHEN_RUN.test(statement.kind);
    const hasQuery = ['call', 'explain', 'create table as'].includes(statement.kind);
    if (plannedOf(statement) === undefined && !hasQuery) return undefined;
    for (const { reason, code } of await lateFailuresIn(statement, trial))
      this.#refuse(reason, code);
    const { text, isApproximate, systemField } = standalone(sql, this.#options);
    // In PostgreSQL, only NEW and OLD are stored rows that have system columns.
    if (systemField === undefined || systemField.slot > 1 || !this.#options.isTrigger)
      return this.#compile(text, isApproximate);
    this.#refuse(`a row variable has no system column "${systemField.name}"`, '42703');
    return undefined;
  }

  async #compile(text: string, isApproximate = false): Promise<Columns> {
    return this.#judge(await this.#options.trial.compile(text), isApproximate);
  }

  #judge(outcome: Outcome, isApproximate = false): Columns {
    if (outcome.error === undefined) return outcome.columns;
    const { error, inPostgres } = outcome;
    if (isApproximate || inPostgres === 'unknown') this.isIncomplete = true;
    else if (inPostgres === 'accepted') this.#refuse(error.reason, error.code);
    return undefined;
  }

  #refuse(reason: string, code: string): void {
    this.refusals.push({ place: this.#place, reason, code });
  }
}

function isTemporary(statement: Statement): boolean {
  if (statement.kind === 'create view') return statement.isTemporary;
  const isTable = statement.kind === 'create table' || statement.kind === 'create table as';
  return isTable && statement.persistence === 'temporary';
}

/** Returns the string if the expression is only a string literal. */
function constantOf(statement: Statement): string | undefined {
  const body = statement.kind === 'query' ? statement.body : undefined;
  const [item] = body?.kind === 'select' ? body.items : [];
  return item?.kind === 'select expr' && item.expr.kind === 'string' ? item.expr.value : undefined;
}
