/**
 * Runs the SQL statements of a routine. Static statements are written in the body and cache their plans. Dynamic
 * statements are built as strings, and only the host can cache their plans.
 */
import type { HostPlan, NestedRows, NestedStatement, Outcome, StatementText } from './host.ts';
import type { Steps } from '../../base/steps.ts';
import type { Variables } from '../binder/variables.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { DeclareCursor, Statement } from '../parser/ast/ast-statement.ts';
import type { Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import type { Names } from '../parser/plpgsql/names.ts';
import { findVariable, nameOfSlot, withName } from '../parser/plpgsql/names.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import type { Conflict } from './site.ts';
import { TrackedVariables, Site } from './site.ts';
import { hidePasswords } from '../../base/hide-passwords.ts';
import type { Scalar } from '../algebra/scalar.ts';

export interface Typed {
  readonly type: SqlType;
  readonly value: Datum;
}

/** A statement together with its parameter values, ready to run. */
export interface Runnable extends StatementText {
  /** Starts the statement. If `declaration` is given, it declares that cursor for the statement instead. */
  open(isInterleaved: boolean, declaration?: DeclareCursor): Steps<NestedRows>;
  /** Returns the variables that the statement ran with, for error messages. */
  given(): readonly (Typed & { readonly name: string })[];
}

export class StaticStatement {
  readonly sql: Sql & StatementText;
  readonly conflict: Conflict;
  readonly plans: Site<HostPlan>;

  constructor(sql: Sql & StatementText, conflict: Conflict) {
    this.sql = sql;
    this.conflict = conflict;
    this.plans = new Site(sql.names, conflict, ({ host }, variables) => host.plan(sql, variables));
  }

  in(activation: Activation): Runnable {
    const execution = new StaticExecution(this, activation);
    const { parsed, names } = this.sql;
    const withCursor = withCursorNamed(parsed.statement, names, activation.values);
    return withCursor === undefined ? execution : execution.replacedBy(withCursor);
  }
}

/** One execution of a static statement, with the values that the variables had at its start. */
class StaticExecution implements Runnable, NestedStatement {
  readonly text: string;
  readonly parsed: StatementText['parsed'];
  readonly firstRows: number | undefined;
  readonly isCursor: boolean | undefined;
  readonly isLoop: boolean | undefined;
  readonly parameters: Row;
  readonly allowsVariants = true;
  isInterleaved = false;
  readonly #statement: StaticStatement;
  readonly #activation: Activation;

  constructor(statement: StaticStatement, activation: Activation) {
    const { sql } = statement;
    this.text = sql.text;
    this.parsed = sql.parsed;
    this.firstRows = sql.firstRows;
    this.isCursor = sql.isCursor;
    this.isLoop = sql.isLoop;
    this.parameters = activation.values.slice();
    this.#statement = statement;
    this.#activation = activation;
  }

  open(isInterleaved: boolean, declaration?: DeclareCursor): Steps<NestedRows> {
    this.isInterleaved = isInterleaved || declaration !== undefined;
    return this.#activation.host.execute(declaration ? this.#declaredAs(declaration) : this);
  }

  #declaredAs(declaration: DeclareCursor): NestedStatement {
    const { text, parsed, parameters } = this;
    return {
      text,
      parsed: { ...parsed, statement: declaration },
      variables: () => this.variables(),
      parameters,
      plan: (mustRebind) => this.plan(mustRebind),
      isInterleaved: false,
      query: this,
    };
  }

  replacedBy(statement: Statement): Runnable {
    const own = { text: this.text, parsed: { ...this.parsed, statement } };
    return plannedOnce(this.#activation, own, this.variables(), this.parameters);
  }

  variables(): Variables {
    const { sql, conflict } = this.#statement;
    return new SharingVariables(this.#activation, sql.names, conflict);
  }

  cachedPlan(): HostPlan | undefined {
    const plan = this.#statement.plans.cached(this.#activation);
    if (plan !== undefined) this.#shareArrays();
    return plan;
  }

  *plan(mustRebind: boolean): Steps<HostPlan> {
    const cached = mustRebind ? undefined : this.cachedPlan();
    if (cached !== undefined) return cached;
    const plan = yield* this.#statement.plans.rebind(this.#activation);
    this.#shareArrays();
    return plan;
  }

  #shareArrays(): void {
    const activation = this.#activation;
    if (activation.ownsArrays) this.#statement.plans.shareArrays(activation, this.isInterleaved);
  }

  given(): ReturnType<Runnable['given']> {
    const { plans, sql } = this.#statement;
    const activation = this.#activation;
    return plans
      .slotsIn(activation)
      .toSorted((a, b) => a - b)
      .flatMap((slot) => {
        const [name, type] = [nameOfSlot(sql.names, slot), activation.types[slot] as SqlType];
        return name === undefined ? [] : { name, type, value: this.parameters[slot] ?? null };
      });
  }
}

/** The variables of a statement that is bound on every run. It may keep any array that it names. */
class SharingVariables extends TrackedVariables {
  readonly #activation: Activation;

  constructor(activation: Activation, names: Names, conflict: Conflict) {
    super(activation, names, conflict ?? activation.host.options.conflict);
    this.#activation = activation;
  }

  override slot(index: number): Scalar {
    this.#activation.share([index]);
    return super.slot(index);
  }
}

/**
 * If WHERE CURRENT OF names a variable, returns the statement with the variable's value as the cursor name. Returns
 * undefined if nothing needs replacing.
 */
function withCursorNamed(statement: Statement, names: Names, values: Row): Statement | undefined {
  if (statement.kind !== 'update' && statement.kind !== 'delete') return undefined;
  const { whereCurrentOf } = statement;
  const found = whereCurrentOf === undefined ? undefined : findVariable(names, [whereCurrentOf]);
  const cursor = found && values[found.variable.slot];
  const isOther = typeof cursor === 'string' && cursor !== whereCurrentOf;
  return isOther ? { ...statement, whereCurrentOf: cursor } : undefined;
}

/**
 * Prepares a dynamic statement, as for EXECUTE. It cannot see the routine's variables, only the USING values as
 * parameters and the transition tables.
 */
export function dynamicStatement(
  activation: Activation,
  statement: StatementText,
  using: readonly Typed[],
): Runnable {
  const given = [...using];
  const names = using.reduce<Names>(
    (outer, _value, slot) => withName(outer, undefined, { slot, name: `$${slot + 1}` }),
    undefined,
  );
  const tables = new Map<string, number>();
  for (const [name, slot] of activation.tables ?? []) {
    tables.set(name, given.length);
    given.push({ type: activation.types[slot] as SqlType, value: activation.values[slot] ?? null });
  }
  const types = given.map(({ type }) => type);
  const variables = new TrackedVariables(
    { types, tables, namesIn: undefined },
    names,
    'use_column',
  );
  const parameters = given.map(({ value }) => value);
  const named: Runnable['given'] = () => using.map((each, i) => ({ ...each, name: `$${i + 1}` }));
  return plannedOnce(activation, statement, variables, parameters, tables.size === 0, named);
}

function plannedOnce(
  { host }: Activation,
  { text, parsed: written, isLoop }: StatementText,
  variables: Variables,
  parameters: Row,
  isStandalone = false,
  given: Runnable['given'] = () => [],
): Runnable {
  function open(isInterleaved: boolean, statement = written.statement): Steps<NestedRows> {
    const own = { text, parsed: { ...written, statement }, isLoop };
    const plan = (): Steps<HostPlan> => planOf(host, own, variables);
    return host.execute({
      text,
      parsed: own.parsed,
      isLoop,
      variables: () => variables,
      parameters,
      plan,
      allowsVariants: true,
      isStandalone: isStandalone && statement === written.statement,
      isInterleaved,
    });
  }
  return { text, parsed: written, open, given };
}

function* planOf(
  host: Activation['host'],
  own: StatementText,
  variables: Variables,
): Steps<HostPlan> {
  return (yield* host.plan(own, variables)).value;
}

/**
 * Runs a statement and fetches up to `limit` rows. If `before` is given, errors get the statement's text, as from
 * `inStatement`. `each` is called for every fetched row.
 */
export function* outcomeOf(
  statement: Pick<Runnable, 'text' | 'open'>,
  limit: number,
  before?: number,
  each?: (row: Row, columns: readonly RecordField[]) => Steps<void>,
): Steps<Outcome> {
  let rows: NestedRows | undefined;
  try {
    rows = yield* statement.open(false);
    const { columns, changed } = rows;
    let first: Row | undefined;
    let count = 0;
    for (; columns !== undefined && count < limit; count++) {
      const row = (each === undefined ? rows.tryNext?.() : undefined) ?? (yield* rows.next());
      if (row === undefined) break;
      first ??= row;
      if (each !== undefined) yield* each(row, columns);
    }
    return { columns, first, count: changed ?? count };
  } catch (error) {
    const isPlaced = before !== undefined && error instanceof SqlError;
    throw isPlaced ? withStatement(error, statement.text, before) : error;
  } finally {
    rows?.close();
  }
}

/**
 * Runs `steps` and attaches the statement's text to any SQL error, because the client does not have that text. An error
 * position is reported relative to it. `before` is the length of a generated prefix, such as `SELECT `, which is left
 * out.
 */
export function* inStatement<T>(steps: Steps<T>, text: string, before = 0): Steps<T> {
  try {
    return yield* steps;
  } catch (error) {
    throw error instanceof SqlError ? withStatement(error, text, before) : error;
  }
}

export function withStatement(error: SqlError, text: string, before = 0): SqlError {
  const { position, context } = error;
  const own = hidePasswords(text.slice(before));
  if (position !== undefined) {
    const internal = { query: own, position: Math.min(position - before, own.length + 1) };
    return error.with({ position: undefined, internal });
  }
  const line = `SQL ${before === 0 ? 'statement' : 'expression'} "${own}"`;
  return error.with({ context: context === undefined ? line : `${context}\n${line}` });
}
