/** What the binding of one statement shares: its text for error positions, the catalog, parameters, column ids. */
import type {
  RelationDescriptor,
  TableDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import { hasOption } from '../catalog/view-options.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import { isSignature } from '../catalog/called-routines.ts';
import { permissionDenied } from '../catalog/roles/denials.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import { NamesThen, withoutTemporary } from '../catalog/stored-names.ts';
import { functionOf } from '../catalog/system/function-rows.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { SqlError, undefinedTable } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Change } from '../algebra/change.ts';
import type { RowStatement } from '../parser/ast-change.ts';
import type { QualifiedName, Query, WithClause } from '../parser/ast.ts';
import type { ColumnScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import type { Rel, RelColumn } from '../algebra/rel.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { ParameterTypes } from './parameters.ts';
import type { RelationAccess, RightsPort } from './access-log.ts';
import { addScalarReads, implicit } from './column-reads.ts';
import type { QueryNotes } from './query-notes.ts';
import type { Scope } from './scope.ts';
import type { CheckerOf } from '../functions/value-checks.ts';
import { materializedOf } from '../catalog/table-kinds.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import type { Volatility } from '../functions/function-types.ts';
import type { Variables } from './variables.ts';
import { runsQueries } from '../functions/tablefunc/table-functions.ts';
import { isGivenQuery } from '../functions/search/query-functions.ts';
import { RepeatedOperands } from './repeated-operands.ts';

/** A query as another part of the statement sees it. */
export interface BoundQuery {
  readonly rel: Rel;
  /** In order; `*` of it. */
  readonly columns: readonly RelColumn[];
  /** Where they were written, if each was. */
  readonly positions?: readonly number[];
}

/** Rows may be changed in the WITH of the statement itself, and nowhere else within it. */
export interface TopWith {
  readonly clause: WithClause | undefined;
  /** See `BindOptions.bindQuery`. */
  readonly bindChange: (
    ctx: BindContext,
    statement: RowStatement,
    outer: Scope,
  ) => { readonly change: Change };
}

export interface BindOptions {
  readonly text: string;
  readonly catalog: CatalogNames;
  readonly parameters: ParameterTypes;
  readonly evalContext: EvalContext;
  /** A query within the statement: the query binder, which the expression binder must not import. */
  readonly bindQuery: (ctx: BindContext, query: Query, outer: Scope) => BoundQuery;
  /** What domains ask of values: their conditions are compiled, which the binder cannot do. */
  readonly checkerOf: CheckerOf;
  /** Missing: it is no statement of its own. */
  readonly top?: TopWith | undefined;
  /** Results of `LongListFound.work` by list. Missing: the caller does not catch that exception. */
  readonly longLists?: ReadonlyMap<object, unknown>;
  /** Where the query is to be kept. */
  readonly notes?: QueryNotes | undefined;
  /** False: nobody will look whether the functions that it was bound with are still the same. */
  readonly isInlining?: boolean;
  /** Of the routine that it stands in. */
  readonly variables?: Variables | undefined;
  /** Missing: it is not run, or not for a user. */
  readonly rights?: RightsPort | undefined;
}

/** What all texts of the statement share. */
interface Statement {
  /** The names of today, whatever those of a view are. */
  readonly catalog: CatalogNames;
  calls: Calls;
  /** False: functions are called, whatever they are. */
  readonly isInlining: boolean;
  readonly inlined: Set<RoutineDescriptor>;
  inlinedCount: number;
  lastId: number;
  relations: number;
  asOf: number | undefined;
  /** True for the views that only policies read. */
  readonly views: Map<ViewDescriptor, boolean>;
  readonly pastViews: { readonly asOf: number; readonly view: ViewDescriptor }[];
  readonly accesses: RelationAccess[];
}

/** Of the routines that a statement runs, those that may do the most. */
export type Calls = 'nothing' | 'stable' | 'volatile';

interface Callee {
  readonly name: string;
  readonly argTypes: readonly SqlType[];
}

interface Within {
  readonly statement: Statement;
  readonly rights: Rights | undefined;
  /** How the view itself is read, or changed. */
  readonly through: RelationAccess | undefined;
  readonly policyTables: readonly number[];
  readonly inlined?: readonly RoutineDescriptor[];
}

/** Items of FROM that a statement may have in all. */
const RELATIONS_MAX = 1000;
/** Functions that stand in the place of their calls: in all, and within each other. */
const INLINED_MAX = 1000;
const INLINED_DEPTH_MAX = 8;

const NO_NAMES: CatalogNames = {
  relation: () => undefined,
  // The error ends the attempt to inline: the caller's search path must not resolve the name.
  relationInString(_schema, name) {
    throw undefinedTable(name);
  },
  byId: () => undefined,
  type: () => undefined,
  collation: () => undefined,
};

export class BindContext {
  readonly text: string;
  readonly parameters: ParameterTypes;
  readonly evalContext: EvalContext;
  readonly checkerOf: CheckerOf;
  readonly notes: QueryNotes | undefined;
  readonly top: TopWith | undefined;
  readonly longLists: BindOptions['longLists'];
  readonly repeated = new RepeatedOperands();
  readonly variables: Variables | undefined;
  /** Whose bodies this is part of. */
  readonly #inlined: readonly RoutineDescriptor[];
  /** Literals that were read as values of enum types. */
  readonly labels: { readonly position: number; readonly type: SqlType }[] = [];
  readonly #catalog: CatalogNames;
  readonly #bindQuery: BindOptions['bindQuery'];
  readonly #statement: Statement;
  readonly #port: RightsPort | undefined;
  readonly #through: RelationAccess | undefined;
  /** Columns that this text names. */
  readonly #used = new Set<ColumnId>();
  /** Whose they are here; undefined: all may be done. */
  readonly rights: Rights | undefined;
  /** Tables that this is part of the policies of, from the outermost. */
  readonly policyTables: readonly number[];

  /** `within`: of a view or policy, that of the statement that reads it. */
  constructor(options: BindOptions, within?: Within) {
    this.#port = options.rights;
    this.#through = within?.through;
    this.rights = within === undefined ? options.rights?.user : within.rights;
    this.policyTables = within?.policyTables ?? [];
    const statement = within?.statement ?? {
      catalog: options.catalog,
      calls: 'nothing',
      isInlining: options.isInlining ?? options.notes === undefined,
      inlined: new Set(),
      inlinedCount: 0,
      lastId: 0,
      relations: 0,
      asOf: undefined,
      views: new Map(),
      pastViews: [],
      accesses: [],
    };
    this.#statement = statement;
    this.checkerOf = options.checkerOf;
    this.notes = options.notes;
    this.top = options.top;
    this.longLists = options.longLists;
    this.variables = options.variables;
    this.#inlined = within?.inlined ?? [];
    this.text = options.text;
    this.#catalog = options.variables?.namesIn?.(options.catalog) ?? options.catalog;
    this.parameters = options.parameters;
    this.evalContext = options.evalContext;
    this.#bindQuery = options.bindQuery;
  }

  newColumn(name: string, type: SqlType): RelColumn {
    return { id: this.newId(), name, type };
  }

  newId(): ColumnId {
    return ++this.#statement.lastId;
  }

  /**
   * Each item of FROM passes here: queries that are NOT MATERIALIZED are bound wherever they are read, and so may
   * explode.
   */
  countRelation(position: number): void {
    if (++this.#statement.relations <= RELATIONS_MAX) return;
    throw this.error(
      SQLSTATE.STATEMENT_TOO_COMPLEX,
      'the statement uses too many tables and subqueries',
      position,
      { hint: 'A query of WITH that is NOT MATERIALIZED counts each time it is read.' },
    );
  }

  /** As it was, where the past is read. */
  get catalog(): CatalogNames {
    const { asOf } = this.#statement;
    return (asOf === undefined ? undefined : this.#catalog.at?.(asOf)) ?? this.#catalog;
  }

  /** The clause AS OF SYSTEM TIME that holds here, by its index; undefined: none. */
  get asOf(): number | undefined {
    return this.#statement.asOf;
  }

  readingAsOf<T>(asOf: number | undefined, bind: () => T): T {
    const before = this.#statement.asOf;
    this.#statement.asOf = asOf;
    try {
      return bind();
    } finally {
      this.#statement.asOf = before;
    }
  }

  /** The same statement, where a part of it has a text of its own. */
  inView(
    view: ViewDescriptor,
    catalog: CatalogNames,
    through: RelationAccess | undefined,
  ): BindContext {
    const { parameters, evalContext } = this;
    const bindQuery = this.#bindQuery;
    if (!isSystemRelation(view)) this.#noteView(view);
    const rights = this.#port;
    const options = { text: view.sql, catalog, parameters, evalContext, bindQuery, rights };
    return new BindContext(
      { ...options, checkerOf: this.checkerOf },
      {
        statement: this.#statement,
        rights: this.#rightsIn(view),
        through,
        policyTables: this.policyTables,
      },
    );
  }

  /** Likewise for an expression that the catalog keeps as a text. */
  inText(text: string, catalog = this.#statement.catalog): BindContext {
    return this.#inOther({ text, catalog }, this.#inlined);
  }

  /** A context for stored text that must not depend on its reader. `uses` is missing if an older version stored it. */
  inStoredText(text: string, uses: readonly ViewUse[] | undefined): BindContext {
    const { catalog } = this.#statement;
    return this.inText(
      text,
      uses === undefined ? withoutTemporary(catalog) : new NamesThen(catalog, uses),
    );
  }

  /** Likewise for the body of a function. `hasNames`: it sees the catalog. Undefined: it is to be called instead. */
  inRoutine(
    routine: RoutineDescriptor,
    variables: Variables,
    hasNames: boolean,
  ): BindContext | undefined {
    const statement = this.#statement;
    const inlined = [...this.#inlined, routine];
    const isTooMuch = inlined.length > INLINED_DEPTH_MAX || ++statement.inlinedCount > INLINED_MAX;
    if (isTooMuch || !statement.isInlining || this.#inlined.includes(routine)) return undefined;
    const catalog = hasNames ? statement.catalog : NO_NAMES;
    return this.#inOther({ text: routine.body, catalog, variables }, inlined);
  }

  #inOther(
    own: Pick<BindOptions, 'text' | 'catalog' | 'variables'>,
    inlined: readonly RoutineDescriptor[],
  ): BindContext {
    const { parameters, evalContext, checkerOf, rights, policyTables } = this;
    const bindQuery = this.#bindQuery;
    return new BindContext(
      { ...own, parameters, evalContext, checkerOf, bindQuery, rights: this.#port },
      { statement: this.#statement, rights, through: undefined, policyTables, inlined },
    );
  }

  /** Whose rights count for what is called, also in a view; undefined: all may be. */
  get caller(): Rights | undefined {
    return this.#port?.user;
  }

  /** A routine is called, or a trigger fired. */
  runs(volatility: Volatility): void {
    const statement = this.#statement;
    if (statement.calls !== 'volatile')
      statement.calls = volatility === 'volatile' ? volatility : 'stable';
  }

  /** Its body stands in the place of a call. */
  inlines(routine: RoutineDescriptor): void {
    this.#statement.inlined.add(routine);
  }

  get inlinedRoutines(): readonly RoutineDescriptor[] {
    return [...this.#statement.inlined];
  }

  /** No function of a user has to do with it. */
  get isWithoutRoutines(): boolean {
    return this.#statement.calls === 'nothing' && this.#statement.inlined.size === 0;
  }

  get routineCalls(): Calls {
    return this.#statement.calls;
  }

  #noteView(view: ViewDescriptor): void {
    const { asOf, views, pastViews } = this.#statement;
    if (asOf === undefined) views.set(view, this.isInPolicy && views.get(view) !== false);
    else pastViews.push({ asOf, view });
  }

  /** A view reads with the rights of its owner, unless it was made to do so with the user's, even within another view. */
  #rightsIn(view: ViewDescriptor): Rights | undefined {
    const { owner } = view;
    if (hasOption(view, 'security_invoker')) return this.#port?.user;
    const rights = owner === undefined ? undefined : this.#port?.rightsOf(owner);
    return rights?.isSuperuser === false ? rights : undefined;
  }

  /** Records that this text names the relation, to read it or, if `isTarget`, to change it. */
  reads(relation: RelationDescriptor, isTarget = false): RelationAccess {
    const { rights } = this;
    const [through, named] = [this.#through, this.#used];
    const access: RelationAccess = { relation, rights, through, isTarget, named, columns: [] };
    this.#statement.accesses.push(access);
    return access;
  }

  /** All relations that the statement names, in the order in which they were bound. */
  get accesses(): readonly RelationAccess[] {
    return this.#statement.accesses;
  }

  /** Likewise for a condition of the table's policies, which has the rights of who meets it. */
  inPolicy(table: TableDescriptor, text: string, uses: readonly ViewUse[]): BindContext {
    const { parameters, evalContext, rights } = this;
    const names = this.#statement.catalog;
    const catalog = new NamesThen(names.present?.() ?? names, uses);
    const bindQuery = this.#bindQuery;
    const options = { text, catalog, parameters, evalContext, bindQuery, rights: this.#port };
    return new BindContext(
      { ...options, checkerOf: this.checkerOf },
      {
        statement: this.#statement,
        rights,
        through: undefined,
        policyTables: [...this.policyTables, table.id],
      },
    );
  }

  get isInPolicy(): boolean {
    return this.policyTables.length > 0;
  }

  get isRowSecurityOn(): boolean {
    return this.#port?.isRowSecurityOn !== false;
  }

  /** Whether row security applies to a table of the statement. */
  get hasPolicies(): boolean {
    return this.accesses.some(({ policies }) => policies !== undefined);
  }

  /** 42501 for a function that the user may not call, himself or by reading a view. */
  calls({ name, argTypes }: Callee, kind: 'function' | 'aggregate' = 'function'): void {
    if (runsQueries(name) || isGivenQuery({ name, argTypes })) this.runs('stable');
    const rights = this.#port?.user;
    if (rights === undefined) return;
    const oid = functionOf(name, argTypes);
    if (oid !== undefined && !rights.mayCall(oid)) throw permissionDenied(kind, name);
  }

  /** 42501 unless the user may execute the functions of a stored default or check. `held`: its `types`. */
  callsHeld(held: readonly SqlType[] = []): void {
    const { caller } = this;
    if (caller === undefined) return;
    const { catalog } = this.#statement;
    for (const { routine: copy } of held.filter(isSignature)) {
      // The copy has no ACL.
      const routine = catalog.byId(copy.id);
      if (routine?.kind !== 'routine') continue;
      catalog.dependOn?.(routine);
      if (!caller.privileges('f', routine).includes('X'))
        throw permissionDenied('function', routine.name);
    }
  }

  uses(column: RelColumn): void {
    this.#used.add(column.id);
    this.notes?.needs(column);
  }

  namesColumnsIn(scalar: Scalar): void {
    addScalarReads(scalar, this.#used);
  }

  /**
   * For an expression of a view that becomes part of a change through the view. The columns in it are read with the
   * view's rights, not with the statement's. `column`: the column of the view that the expression computes.
   */
  asPartOfView(scalar: Scalar, column?: RelColumn): Scalar {
    this.namesColumnsIn(scalar);
    return implicit(scalar, column);
  }

  /** The same at other times, by the index of the clause. */
  get pastViews(): Statement['pastViews'] {
    return this.#statement.pastViews;
  }

  /** Those of users that the statement reads. */
  get views(): readonly ViewDescriptor[] {
    return [...this.#statement.views.keys()];
  }

  /** The views among them that only policies read. */
  get viewsOfPolicies(): readonly ViewDescriptor[] {
    return this.views.filter((view) => this.#statement.views.get(view) === true);
  }

  bindQuery(query: Query, outer: Scope): BoundQuery {
    return this.#bindQuery(this, query, outer);
  }

  /** Runs a check; an error that it throws points at `position`. */
  at<T>(position: number, work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw error instanceof SqlError ? error.at(this.text, position) : error;
    }
  }

  error(
    sqlState: SqlError['sqlState'],
    message: string,
    position: number,
    fields: { readonly hint?: string; readonly detail?: string } = {},
  ): SqlError {
    return new SqlError(sqlState, message, fields).at(this.text, position);
  }

  refused(message: string, position: number, hint?: string): SqlError {
    const fields = hint === undefined ? {} : { hint };
    return this.error(SQLSTATE.FEATURE_NOT_SUPPORTED, message, position, fields);
  }

  /** A table whose rows are to be changed. */
  table(name: QualifiedName): TableDescriptor {
    const found = this.relation(name);
    if (isSystemRelation(found)) {
      throw this.error(
        SQLSTATE.INSUFFICIENT_PRIVILEGE,
        `permission denied: "${found.name}" is a system catalog`,
        name.position,
      );
    }
    if (materializedOf(found) !== undefined) {
      throw new SqlError(
        SQLSTATE.WRONG_OBJECT_TYPE,
        `cannot change materialized view "${found.name}"`,
      );
    }
    if (found.kind === 'table') return found;
    throw this.error(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `cannot change ${found.kind} "${name.name}"`,
      name.position,
    );
  }

  relation(name: QualifiedName): RelationDescriptor {
    const shown = name.schema === undefined ? name.name : `${name.schema}.${name.name}`;
    this.checkDatabase(name.catalog, `"${name.catalog ?? ''}.${shown}"`, name.position);
    const found = this.at(name.position, () => this.catalog.relation(name.schema, name.name));
    if (found !== undefined) return found;
    throw undefinedTable(shown).at(this.text, name.position);
  }

  /** Of a name with three parts or more, the first: only the session's database can be meant. */
  checkDatabase(database: string | undefined, shown: string, position: number): void {
    if (database === undefined || this.#catalog.isOwnDatabase?.(database) !== false) return;
    throw this.refused(`cross-database references are not implemented: ${shown}`, position);
  }
}

export function columnScalar(column: RelColumn): ColumnScalar {
  return { kind: 'column', type: column.type, id: column.id, name: column.name, position: -1 };
}
