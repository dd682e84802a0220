/**
 * Binds a routine's body without running it, in order to find the names that do not resolve. Statements are bound one
 * by one, in the order of the text. A `record` variable has the type of its preceding assignment.
 * Binding leaves a statement at the first name or type that is known only at run time, and goes on with the next one.
 */
import { must } from '../../base/assert.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { BindContext } from '../binder/bind-context.ts';
import { statementsOf } from '../binder/calls/inlining.ts';
import { bindProcedureCall } from '../binder/calls/routine-calls.ts';
import { bindChange } from '../binder/changes/any-change.ts';
import { bindVariableType } from '../binder/declared-types.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { ParameterTypes } from '../binder/parameters.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import { bindQuery, bindTopQuery } from '../binder/queries/query.ts';
import { Scope } from '../binder/scope.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { isInput, isPolymorphic } from '../catalog/routines/routines.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { checkerOf } from '../compile/row-expressions.ts';
import { SqlError, datatypeMismatch } from '../errors/sql-error.ts';
import type { Expr, WithClause } from '../parser/ast/ast.ts';
import { plannedOf } from '../parser/planned-statement.ts';
import type {
  CursorCall,
  Declaration,
  DeclaredType,
  Iteration,
  PlStatement,
  RowSource,
  Sql,
  Target,
} from '../parser/plpgsql/ast-plpgsql.ts';
import type { Variable } from '../parser/plpgsql/names.ts';
import { isCall, nodesIn } from './body-nodes.ts';
import { bodyOf } from './compile-plpgsql.ts';
import { isAnyRecord, typeOfRows } from './conversions.ts';
import { initialVariables, parameterNames } from './initial-variables.ts';
import { TrackedVariables } from './site.ts';
import { typeOfTarget } from './targets.ts';
import type { SqlType } from '../types/sql-type.ts';
import { BOOL, INT4, RECORD, TEXT } from '../types/sql-type.ts';
import { isCollatable } from '../types/text/collation.ts';
import { arrayOf } from '../types/type-registry.ts';

/** Returns undefined for an invalid text, such as a body that was stored without being checked. */
export function unlessInvalid<T>(work: () => T, errors?: SqlError[]): T | undefined {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    errors?.push(error);
    return undefined;
  }
}

class KnownVariables extends TrackedVariables {
  override slot(index: number): Scalar {
    const type = this.types[index];
    if (type === undefined || isPolymorphic(type))
      throw datatypeMismatch('the type of the variable is known only at run time');
    return super.slot(index);
  }
}

export class BodyBinder {
  /** The reasons for which statements and expressions could not be bound. */
  readonly errors: SqlError[] = [];
  readonly #routine: RoutineDescriptor;
  readonly #catalog: CatalogNames;
  /** The types of the variables, by slot. The array has a hole where a type is unknown. */
  readonly #types: SqlType[] = [];
  /** The slots of the variables that are declared as `record`. */
  readonly #records = new Set<number>();
  /** The row type of each cursor, by slot. */
  readonly #cursors = new Map<number, SqlType | undefined>();
  #conflict: TrackedVariables['conflict'] = 'use_column';

  constructor(routine: RoutineDescriptor, catalog: CatalogNames) {
    this.#routine = routine;
    this.#catalog = catalog;
  }

  bind(): void {
    const routine = this.#routine;
    const types = routine.parameters.map(({ type }) => type);
    if (routine.language === 'sql') {
      const inputs = routine.parameters.filter(isInput);
      inputs.forEach((each, slot) => this.#declare(slot, types[routine.parameters.indexOf(each)]));
      const names = parameterNames(routine, inputs);
      for (const statement of statementsOf(routine)) this.#row({ ...statement, names });
      return;
    }
    const given = initialVariables(routine).map((_, slot) => types[slot] ?? TEXT);
    // FOUND and `$0` follow the initial variables.
    [...given, BOOL, routine.result].forEach((type, slot) => this.#declare(slot, type));
    const { block, conflict = 'use_column' } = bodyOf(routine);
    this.#conflict = conflict;
    this.#visit(block);
  }

  #visit(part: unknown): void {
    // A variable holds the query of its cursor, which is bound with the declaration.
    if (typeof part !== 'object' || part === null || 'slot' in part) return;
    if ('parsed' in part) this.#row(part as Sql);
    else if ('line' in part && 'kind' in part) this.#statement(part as PlStatement);
    else for (const each of Object.values(part)) this.#visit(each);
  }

  #statement(node: PlStatement): void {
    switch (node.kind) {
      case 'block':
        for (const each of node.declarations) this.#declaration(each);
        if (node.exceptions !== undefined) {
          this.#declare(node.exceptions.sqlState.slot, TEXT);
          this.#declare(node.exceptions.sqlErrm.slot, TEXT);
        }
        this.#visit([node.statements, node.exceptions]);
        break;
      case 'case':
        if (node.operand)
          this.#declare(node.operand.variable.slot, this.#value(node.operand.value));
        this.#visit([node.branches, node.otherwise]);
        break;
      case 'loop':
        this.#iteration(node.iteration);
        this.#visit(node.statements);
        break;
      case 'assignment':
        if (node.part) this.#expressions(node.part, nodesIn(node.part.column).filter(isCall));
        this.#assign([node.target], this.#value(node.value));
        break;
      case 'sql':
        this.#assign(node.into?.targets, this.#source(node.source));
        break;
      case 'open':
        this.#cursors.set(node.cursor.slot, this.#source(node.source));
        break;
      case 'fetch':
        this.#visit(node.count);
        this.#assign(node.targets, this.#cursors.get(node.cursor.slot));
        break;
      default:
        this.#visit(Object.values(node));
    }
  }

  #iteration(loop: Iteration): void {
    if (loop.kind === 'rows') {
      if (loop.source.kind === 'cursor') this.#declare(must(loop.targets[0]).variable.slot, RECORD);
      this.#assign(loop.targets, this.#source(loop.source));
    } else if (loop.kind === 'elements')
      this.#assign(loop.targets, this.#value(loop.array)?.element);
    else this.#visit(loop);
    if (loop.kind === 'integers') this.#declare(loop.variable.slot, INT4);
  }

  #declaration({ variable, type: written, collation: clause, value }: Declaration): void {
    const type = unlessInvalid(() => this.#declaredType(variable.name, written));
    const ofCall = this.#routine.parameters.find((each) => each.type.collation)?.type.collation;
    const collation = (clause && this.#value(clause)?.collation) ?? type?.collation ?? ofCall;
    this.#declare(
      variable.slot,
      type && collation && isCollatable(type)
        ? { ...type, collation: { ...collation, isExplicit: false } }
        : type,
    );
    if (value !== undefined) this.#assign([{ variable, fields: [] }], this.#value(value));
    this.#declareCursor(variable);
  }

  #declareCursor({ slot, cursor }: Variable): void {
    if (cursor === undefined) return;
    for (const each of cursor.parameters) this.#declaration(each);
    this.#cursors.set(slot, this.#row(cursor.query));
  }

  #declaredType(name: string, type: DeclaredType): SqlType | undefined {
    if (type.kind === 'array of') {
      const element = this.#declaredType(name, type.element);
      return element && (arrayOf(element) ?? element);
    }
    const types = this.#types;
    if (type.kind === 'variable')
      return types[type.target.variable.slot] && typeOfTarget({ types }, type.target);
    const ctx = this.#context({ text: this.#routine.body, names: undefined });
    return bindVariableType(
      ctx,
      name,
      type.kind === 'column' ? type.column : type.name,
      type.kind === 'row of',
    );
  }

  #declare(slot: number, type: SqlType | undefined): void {
    if (type === undefined) return;
    this.#types[slot] = type;
    if (isAnyRecord(type)) this.#records.add(slot);
  }

  #assign(targets: readonly Target[] | undefined, row: SqlType | undefined): void {
    for (const { variable, fields } of targets ?? []) {
      if (fields.length > 0 || !this.#records.has(variable.slot)) continue;
      this.#types[variable.slot] = targets?.length === 1 && row?.name === 'record' ? row : RECORD;
    }
  }

  #source(source: RowSource | CursorCall): SqlType | undefined {
    if (source.kind === 'query') return this.#row(source.query);
    this.#visit(source);
    return source.kind === 'cursor' ? this.#cursors.get(source.cursor.slot) : undefined;
  }

  #value(sql: Sql): SqlType | undefined {
    return this.#row(sql)?.fields?.[0]?.type;
  }

  /** Binds a statement, and returns the type of its rows. */
  #row(sql: Sql): SqlType | undefined {
    const { statement } = sql.parsed;
    if (statement.kind === 'call')
      unlessInvalid(() =>
        bindProcedureCall(new ExpressionBinder(this.#context(sql), new Scope()), statement.call),
      );
    const planned = plannedOf(statement);
    if (planned === undefined) return undefined;
    const ctx = this.#context(sql, planned.with);
    const columns = unlessInvalid(
      () =>
        planned.kind === 'query'
          ? bindTopQuery(ctx, planned).columns
          : bindChange(ctx, planned).returning?.items.map(({ column }) => column),
      this.errors,
    );
    return columns && typeOfRows(columns);
  }

  #expressions(sql: Pick<Sql, 'text' | 'names'>, all: readonly Expr[]): void {
    for (const expr of all)
      unlessInvalid(() => new ExpressionBinder(this.#context(sql), new Scope()).bind(expr));
  }

  #context({ text, names }: Pick<Sql, 'text' | 'names'>, clause?: WithClause): BindContext {
    const state = { types: this.#types, tables: new Map<string, number>(), namesIn: undefined };
    return new BindContext({
      text,
      catalog: this.#catalog,
      parameters: new ParameterTypes([]),
      variables: new KnownVariables(state, names, this.#conflict),
      evalContext: FOLD_CONTEXT,
      bindQuery,
      checkerOf,
      notes: new QueryNotes(),
      top: { clause, bindChange },
    });
  }
}
