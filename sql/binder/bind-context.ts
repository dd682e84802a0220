/**
 * The state shared while one statement is bound: its text for error positions, the catalog, the parameters and the
 * column ids.
 */
import type { Change } from '../algebra/change.ts';
import type { Rel, RelColumn } from '../algebra/rel.ts';
import type { RoutineCall } from '../algebra/routine-call.ts';
import type { ColumnScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type {
  RelationDescriptor,
  TableDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import { permissionDenied } from '../catalog/roles/denials.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { routinesCalled } from '../catalog/routines/called-routines.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { StoredNames, withoutTemporary } from '../catalog/stored-names.ts';
import { functionOf } from '../catalog/system/function-rows.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { materializedOf } from '../catalog/tables/table-kinds.ts';
import { hasOption } from '../catalog/tables/view-options.ts';
import { SqlError, notSupported, undefinedTable, undefinedFunction } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { isNewerFunctionName } from '../functions/newer-functions.ts';
import type { ResolvedFunction, Volatility } from '../functions/function-types.ts';
import { takesSqlQuery } from '../functions/search/query-functions.ts';
import { LARGE_OBJECT_NAMES } from '../functions/system/large-object-functions.ts';
import { runsQueries } from '../functions/tablefunc/table-functions.ts';
import type { CheckerOf } from '../functions/value-checks.ts';
import type { RowStatement } from '../parser/ast/ast-change.ts';
import type { QualifiedName, Query, WithClause } from '../parser/ast/ast.ts';
import type { Embedded, SqlType } from '../types/sql-type.ts';
import { withoutDomain } from '../types/sql-type.ts';
import { userTypeName } from '../types/user-types.ts';
import type { RelationAccess, PrivilegesPort } from './access/access-log.ts';
import { addScalarReads, implicit } from './access/column-reads.ts';
import { RepeatedOperands } from './expressions/repeated-operands.ts';
import type { ParameterTypes } from './parameters.ts';
import type { FieldSite, FieldUse, QueryNotes } from './queries/query-notes.ts';
import type { Scope, ScopeColumn, ScopeTable } from './scope.ts';
import type { Variables } from './variables.ts';
import type { Collation } from '../types/text/collation.ts';
import type { BuiltInObserver } from './built-in-observer.ts';
import { noteBuilt } from '../parser/statement-size.ts';
import { threshold } from '../../base/thresholds.ts';
import type { Datum } from '../types/datum.ts';
import {
  callsChangedFunction,
  hasInquiry,
  isRedefined,
  pastOf,
  redefinedSince,
} from '../catalog/roles/past-privileges.ts';

/** A bound query, as seen by the enclosing part of the statement. */
export interface BoundQuery {
  readonly rel: Rel;
  /** The visible output columns, in order. `*` expands to these. */
  readonly columns: readonly RelColumn[];
  /** Position of each column in the statement text, if all are known. */
  readonly positions?: readonly number[];
  /** For each of `columns`, the source column if it is a plain column reference. */
  readonly sources?: readonly (ScopeColumn | undefined)[] | undefined;
}

/** The statement's top-level WITH clause, which is the only one that may contain data-modifying statements. */
export interface TopWith {
  readonly clause: WithClause | undefined;
  /** Binds a data-modifying CTE. It is injected to avoid an import cycle. */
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
  /** Binds a subquery. It is injected because the expression binder must not import the query binder. */
  readonly bindQuery: (ctx: BindContext, query: Query, outer: Scope) => BoundQuery;
  /**
   * Returns the check for a type's domain constraints. It is injected because the binder cannot compile expressions.
   */
  readonly checkerOf: CheckerOf;
  /** Set only when a top-level statement is bound. */
  readonly top?: TopWith | undefined;
  /** Results of `LongListFound.work`, by list. Undefined if the caller does not catch `LongListFound`. */
  readonly longLists?: ReadonlyMap<object, unknown>;
  /** Collects resolved names and dependencies. Set when the text is to be stored, for example as a view. */
  readonly notes?: QueryNotes | undefined;
  /**
   * Whether functions may be inlined. Pass false if the caller does not invalidate the result when a function changes.
   */
  readonly isInlining?: boolean;
  /** Whether functions with queries may be inlined too. The caller must apply access control to the result. */
  readonly inlinesQueries?: boolean;
  /** False prevents the substitution of arguments into scalar functions. Their bodies may still be embedded. */
  readonly inlinesScalars?: boolean;
  /** Variables and parameters of the routine that contains the statement. */
  readonly variables?: Variables | undefined;
  /** The privileges to check. Undefined if the statement will not be executed, or not on behalf of a user. */
  readonly privileges?: PrivilegesPort | undefined;
}

/** State shared by all contexts of one statement, including those of its views, policies and inlined functions. */
interface Statement {
  /** The statement's own name resolution. The context of a view uses the names stored with the view instead. */
  readonly catalog: CatalogNames;
  calls: Calls;
  /** True if the statement changes a table that has triggers. */
  hasTriggers: boolean;
  /** If false, functions are always called and never inlined. */
  readonly isInlining: boolean;
  readonly inlinesQueries: boolean;
  readonly inlinesScalars: boolean;
  readonly inlined: Set<RoutineDescriptor>;
  readonly lookups: Map<
    ResolvedFunction,
    { readonly ctx: BindContext; readonly call: RoutineCall }
  >;
  hasInlinedQuery: boolean;
  inlinedCount: number;
  inlinedRelations: number;
  lastId: number;
  relations: number;
  asOf: number | undefined;
  /** The views that the statement reads. The value is true if only policies read the view. */
  readonly views: Map<ViewDescriptor, boolean>;
  readonly pastViews: { readonly asOf: number; readonly view: ViewDescriptor }[];
  readonly accesses: RelationAccess[];
  readonly wholeRowTables: Set<TableDescriptor>;
}

/** The highest volatility among the routines that a statement calls. */
export type Calls = 'nothing' | 'stable' | 'volatile';

interface Callee {
  readonly name: string;
  readonly argTypes: readonly SqlType[];
}

interface ParentContext {
  readonly statement: Statement;
  readonly privileges: RolePrivileges | undefined;
  /** The access to the view whose query this context binds. */
  readonly through: RelationAccess | undefined;
  readonly policyTables: readonly number[];
  readonly inlined?: readonly RoutineDescriptor[];
  readonly pastFilter?: PastFilter | undefined;
}

/** What filters the rows of a historical read: a view with its owner's privileges, or a policy of that time. */
type PastFilter = 'view' | 'policy';

/** Maximum number of FROM items in a whole statement. */
const RELATIONS_MAX = 1000;
/** Maximum number of inlined function calls in a statement. `INLINED_DEPTH_MAX` limits their nesting. */
const INLINED_MAX = threshold('bind-context.INLINED_MAX', 1000, 1);
const INLINED_DEPTH_MAX = threshold('bind-context.INLINED_DEPTH_MAX', 8, 1);
/** Maximum number of FROM items in inlined bodies, after which functions with queries are called. */
const INLINED_RELATIONS_MAX = threshold('bind-context.INLINED_RELATIONS_MAX', 100, 1);
/** The estimated memory of a column. A plan keeps all columns of its tables and views, also the unused ones. */
const COLUMN_BYTES = 96;

const NO_NAMES: CatalogNames = {
  hasNoNames: true,
  relation: () => undefined,
  // Throwing abandons the attempt to inline, because the caller's search path must not resolve the name.
  relationInString(_schema, name) {
    throw undefinedTable(name);
  },
  routines(_schema, name) {
    if (isNewerFunctionName(name)) throw undefinedFunction(name);
    return [];
  },
  byId: () => undefined,
  type: () => undefined,
  collation: () => undefined,
};

const NO_STORED_NAMES: CatalogNames = { ...NO_NAMES, stored: 'definition' };

export class BindContext {
  readonly text: string;
  readonly parameters: ParameterTypes;
  readonly evalContext: EvalContext;
  readonly checkerOf: CheckerOf;
  readonly notes: QueryNotes | undefined;
  /** Set only while a definition is checked during an upgrade. */
  observer: BuiltInObserver | undefined;
  readonly top: TopWith | undefined;
  readonly longLists: BindOptions['longLists'];
  readonly repeated = new RepeatedOperands();
  readonly variables: Variables | undefined;
  /** The tables whose joins the optimizer has removed. The plan still depends on their schemas. */
  readonly unreadTables = new Set<TableDescriptor>();
  /** The enclosing routines that are being inlined, outermost first. */
  readonly #inlined: readonly RoutineDescriptor[];
  /**
   * Literals and row constructors of enum, domain or composite types. Used to rewrite stored text when such a type
   * changes.
   */
  readonly labels: { readonly position: number; readonly type: SqlType }[] = [];
  /** The literals whose values may depend on the time or on the session's settings. */
  sessionLiterals:
    | { readonly position: number; readonly type: SqlType; readonly value: Datum }[]
    | undefined;
  /** The fields of user-defined row types that were read. Stored text depends on them. */
  fields: FieldUse[] | undefined;
  readonly #catalog: CatalogNames;
  readonly #bindQuery: BindOptions['bindQuery'];
  readonly #statement: Statement;
  readonly #port: PrivilegesPort | undefined;
  readonly #through: RelationAccess | undefined;
  /** Columns that this text names. */
  readonly #used = new Set<ColumnId>();
  /** The privileges that apply in this context: the user's, or a view owner's. Undefined means unrestricted. */
  readonly privileges: RolePrivileges | undefined;
  /** Ids of the tables whose policies enclose this context, outermost first. */
  readonly policyTables: readonly number[];
  readonly #pastFilter: PastFilter | undefined;
  /** True while a SELECT with grouping sets is bound, which may tell a column from a relabeled copy of it. */
  isInGroupingSets = false;

  /** `within` links a nested context, such as that of a view or policy, to the statement that uses it. */
  constructor(options: BindOptions, within?: ParentContext) {
    this.#port = options.privileges;
    this.#through = within?.through;
    this.privileges = within === undefined ? options.privileges?.user : within.privileges;
    this.policyTables = within?.policyTables ?? [];
    this.#pastFilter = within?.pastFilter;
    const statement = within?.statement ?? {
      catalog: options.catalog,
      calls: 'nothing',
      hasTriggers: false,
      isInlining: options.isInlining ?? options.notes === undefined,
      inlinesQueries: options.inlinesQueries === true,
      inlinesScalars: options.inlinesScalars !== false,
      inlined: new Set(),
      lookups: new Map(),
      hasInlinedQuery: false,
      inlinedCount: 0,
      inlinedRelations: 0,
      lastId: 0,
      relations: 0,
      asOf: undefined,
      views: new Map(),
      pastViews: [],
      accesses: [],
      wholeRowTables: new Set(),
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
    noteBuilt(COLUMN_BYTES);
    return { id: this.newId(), name, type };
  }

  newId(): ColumnId {
    return ++this.#statement.lastId;
  }

  /**
   * Counts one FROM item and enforces the limit. A NOT MATERIALIZED CTE is bound again at each reference, so the tree
   * could grow exponentially.
   */
  countRelation(position: number): void {
    if (++this.#statement.relations <= RELATIONS_MAX) return;
    throw this.error(
      SQLSTATE.STATEMENT_TOO_COMPLEX,
      'the statement uses too many tables and subqueries',
      position,
      { hint: 'A NOT MATERIALIZED query in WITH counts once for each reference to it.' },
    );
  }

  /** The catalog for name lookups. Under AS OF SYSTEM TIME, it is the catalog as of that time. */
  get catalog(): CatalogNames {
    const { asOf } = this.#statement;
    return (asOf === undefined ? undefined : this.#catalog.at?.(asOf)) ?? this.#catalog;
  }

  /** The database's default collation, or undefined for `C.UTF-8`. */
  get defaultCollation(): Collation | undefined {
    return this.#statement.catalog.defaultCollation;
  }

  /** Index of the AS OF SYSTEM TIME clause in effect, or undefined if there is none. */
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

  /** Returns a context for binding a view's query as part of this statement. */
  inView(
    view: ViewDescriptor,
    catalog: CatalogNames,
    through: RelationAccess | undefined,
  ): BindContext {
    const { parameters, evalContext } = this;
    const bindQuery = this.#bindQuery;
    if (!isSystemRelation(view)) this.#noteView(view);
    const privileges = this.#port;
    const isPast = this.asOf !== undefined || pastOf(view)?.isHistorical === true;
    const lendsPrivileges = !isSystemRelation(view) && !hasOption(view, 'security_invoker');
    const options = {
      text: view.sql,
      catalog,
      parameters,
      evalContext,
      bindQuery,
      privileges,
    };
    return new BindContext(
      { ...options, checkerOf: this.checkerOf },
      {
        statement: this.#statement,
        privileges: this.#privilegesIn(view),
        through,
        policyTables: this.policyTables,
        pastFilter: this.#pastFilter ?? (isPast && lendsPrivileges ? 'view' : undefined),
      },
    );
  }

  /**
   * Returns a context for binding another text, such as an expression stored in the catalog, as part of this statement.
   */
  inText(text: string, catalog = this.#statement.catalog): BindContext {
    return this.#inOther({ text, catalog }, this.#inlined);
  }

  withoutNames(): BindContext {
    return this.inText(this.text, NO_NAMES);
  }

  withVariables(text: string, variables: Variables): BindContext {
    return this.#inOther({ text, catalog: this.#statement.catalog, variables }, this.#inlined);
  }

  /**
   * Returns a context for stored text, whose names must not depend on the session that reads it. `uses` is undefined if
   * an older version stored the text.
   */
  inStoredText(text: string, uses: readonly ViewUse[] | undefined): BindContext {
    const { catalog } = this.#statement;
    return this.inText(
      text,
      uses === undefined ? withoutTemporary(catalog) : new StoredNames(catalog, uses),
    );
  }

  /**
   * Returns a context for inlining a function's body, or undefined if the function must be called instead. The body can
   * resolve catalog names only if `hasNames` is set.
   */
  inRoutine(
    routine: RoutineDescriptor,
    variables: Variables,
    hasNames: boolean,
  ): BindContext | undefined {
    if (!this.#mayInline(routine)) return undefined;
    const catalog = hasNames
      ? this.#statement.catalog
      : routine.standardPath === undefined
        ? NO_NAMES
        : NO_STORED_NAMES;
    return this.#inOther({ text: routine.body, catalog, variables }, [...this.#inlined, routine]);
  }

  /**
   * Binds the query of a function with the current user's privileges. If `bind` throws or returns undefined, the
   * statement needs no privileges for that query. Its FROM items do not count as the statement's.
   */
  inlineQuery<T>(
    routine: RoutineDescriptor,
    body: Pick<BindOptions, 'text' | 'variables'>,
    bind: (ctx: BindContext) => T | undefined,
  ): T | undefined {
    const statement = this.#statement;
    const { catalog, relations, accesses, inlinesQueries, asOf } = statement;
    if (!inlinesQueries || asOf !== undefined || this.isInPolicy || this.filtersPast)
      return undefined;
    if (++statement.inlinedRelations > INLINED_RELATIONS_MAX.value || !this.#mayInline(routine))
      return undefined;
    const logged = accesses.length;
    let bound: T | undefined;
    try {
      bound = bind(this.#inOther({ ...body, catalog }, [...this.#inlined, routine], true));
      return bound;
    } finally {
      statement.inlinedRelations += statement.relations - relations;
      statement.relations = relations;
      statement.hasInlinedQuery ||= bound !== undefined;
      if (bound === undefined) accesses.length = logged;
      else this.noteInlined(routine);
    }
  }

  #mayInline(routine: RoutineDescriptor): boolean {
    // A call checks whether the function has the same result as at the snapshot.
    if (this.filtersPast && (isRedefined(routine) || hasInquiry(routine.body))) return false;
    const statement = this.#statement;
    const isTooMuch =
      this.#inlined.length >= INLINED_DEPTH_MAX.value ||
      ++statement.inlinedCount > INLINED_MAX.value;
    return !isTooMuch && statement.isInlining && !this.#inlined.includes(routine);
  }

  #inOther(
    own: Pick<BindOptions, 'text' | 'catalog' | 'variables'>,
    inlined: readonly RoutineDescriptor[],
    isAsCaller = false,
    pastFilter = this.#pastFilter,
  ): BindContext {
    const { parameters, evalContext, checkerOf, policyTables } = this;
    const privileges = isAsCaller ? this.caller : this.privileges;
    const bindQuery = this.#bindQuery;
    return new BindContext(
      { ...own, parameters, evalContext, checkerOf, bindQuery, privileges: this.#port },
      {
        statement: this.#statement,
        privileges,
        through: undefined,
        policyTables,
        inlined,
        pastFilter,
      },
    );
  }

  /** The current user's privileges, which apply to function calls even inside a view. Undefined means unrestricted. */
  get caller(): RolePrivileges | undefined {
    return this.#port?.user;
  }

  noteTriggers(): void {
    this.#statement.hasTriggers = true;
  }

  /** Records that the statement calls a routine. */
  noteRoutineCall(volatility: Volatility): void {
    const statement = this.#statement;
    if (statement.calls !== 'volatile')
      statement.calls = volatility === 'volatile' ? volatility : 'stable';
  }

  /** Records that a call of the routine was replaced by its body. */
  noteInlined(routine: RoutineDescriptor): void {
    this.#statement.inlined.add(routine);
  }

  /** The calls that may become subqueries once the statement is bound (inline-lookups.ts). */
  get lookups(): Statement['lookups'] {
    return this.#statement.lookups;
  }

  get hasInlinedQuery(): boolean {
    return this.#statement.hasInlinedQuery;
  }

  get inlinesScalars(): boolean {
    return this.#statement.inlinesScalars;
  }

  get inlinedRoutines(): readonly RoutineDescriptor[] {
    return [...this.#statement.inlined];
  }

  /** True if no expression calls a routine. The statement may still fire triggers. */
  get isWithoutRoutines(): boolean {
    return this.#statement.calls === 'nothing' && this.#statement.inlined.size === 0;
  }

  get routineCalls(): Calls {
    return this.#statement.hasTriggers ? 'volatile' : this.#statement.calls;
  }

  /** ACCESS-2: fails if the view may show more of an old snapshot than it did then, whichever role reads it. */
  #requireSameRows(view: ViewDescriptor): void {
    const past = pastOf(view);
    if (past === undefined || hasOption(view, 'security_invoker')) return;
    if (
      isRedefined(view) ||
      (past.isHistorical && callsChangedFunction(view, past, this.caller, this.catalog))
    )
      throw redefinedSince(past, permissionDenied('view', view.name));
  }

  #noteView(view: ViewDescriptor): void {
    this.#requireSameRows(view);
    const { asOf, views, pastViews } = this.#statement;
    if (asOf === undefined) views.set(view, this.isInPolicy && views.get(view) !== false);
    else {
      pastViews.push({ asOf, view });
      // The fence at that time does not show a later REVOKE.
      this.#statement.catalog.dependOn?.(view);
    }
  }

  /**
   * Returns the privileges that apply inside a view: its owner's, or the current user's for a `security_invoker` view,
   * even one nested in another view.
   */
  #privilegesIn(view: ViewDescriptor): RolePrivileges | undefined {
    const { owner } = view;
    if (hasOption(view, 'security_invoker')) return this.#port?.user;
    const privileges = owner === undefined ? undefined : this.#port?.privilegesOf(owner);
    return privileges?.isSuperuser === false ? privileges : undefined;
  }

  /** Records that this text names the relation, either to read it or, if `isTarget` is set, to change it. */
  noteAccess(relation: RelationDescriptor, isTarget = false): RelationAccess {
    const { privileges } = this;
    const [through, named] = [this.#through, this.#used];
    const access: RelationAccess = { relation, privileges, through, isTarget, named, columns: [] };
    this.#statement.accesses.push(access);
    return access;
  }

  /** All relations that the statement names, in the order in which they were bound. */
  get accesses(): readonly RelationAccess[] {
    return this.#statement.accesses;
  }

  /** Returns a context for binding a policy condition. It keeps the privileges of the context that reads the table. */
  inPolicy(table: TableDescriptor, text: string, uses: readonly ViewUse[]): BindContext {
    const { parameters, evalContext, privileges } = this;
    const names = this.#statement.catalog;
    const catalog = new StoredNames(names.present?.() ?? names, uses);
    const bindQuery = this.#bindQuery;
    const options = { text, catalog, parameters, evalContext, bindQuery, privileges: this.#port };
    return new BindContext(
      { ...options, checkerOf: this.checkerOf },
      {
        statement: this.#statement,
        privileges,
        through: undefined,
        policyTables: [...this.policyTables, table.id],
      },
    );
  }

  get isInPolicy(): boolean {
    return this.policyTables.length > 0;
  }

  /** Returns a context for binding the condition that a policy had at the time of a historical read. */
  inPastPolicy(text: string, uses: readonly ViewUse[]): BindContext {
    const catalog = new StoredNames(this.catalog, uses);
    return this.#inOther({ text, catalog }, this.#inlined, false, 'policy');
  }

  get isInPastPolicy(): boolean {
    return this.#pastFilter === 'policy';
  }

  get filtersPast(): boolean {
    return this.#pastFilter !== undefined;
  }

  get isRowSecurityOn(): boolean {
    return this.#port?.isRowSecurityOn !== false;
  }

  /** Whether row security applies to a table of the statement. */
  get hasPolicies(): boolean {
    return this.accesses.some(({ policies }) => policies !== undefined);
  }

  /**
   * Records a call of a built-in function. Throws 42501 if the current user may not execute it, even when the call is
   * inside a view.
   */
  calls({ name, argTypes }: Callee, kind: 'function' | 'aggregate' = 'function'): void {
    this.observer?.call('function', name, argTypes);
    if (name === 'pg_get_acl') this.noteRoutineCall('stable');
    if (runsQueries(name) || takesSqlQuery({ name, argTypes })) this.noteRoutineCall('stable');
    if (LARGE_OBJECT_NAMES.has(name)) {
      if (this.asOf !== undefined) {
        const message = `${name}() is not supported in a query with AS OF SYSTEM TIME`;
        throw notSupported(message, 'Call it after BEGIN AS OF SYSTEM TIME instead.');
      }
      this.noteRoutineCall('volatile');
    }
    const privileges = this.#port?.user;
    if (privileges === undefined) return;
    const oid = functionOf(name, argTypes);
    if (oid !== undefined && !privileges.mayCall(oid)) throw permissionDenied(kind, name);
  }

  /**
   * Throws 42501 unless the user may execute the functions that a stored default or check calls. `held` is the list of
   * types and routines embedded with that expression.
   */
  checkStoredCalls(held: readonly Embedded[] = []): void {
    const { caller } = this;
    if (caller === undefined) return;
    const { catalog } = this.#statement;
    for (const copy of routinesCalled(held)) {
      // The embedded copy has no ACL, so look up the current descriptor.
      const routine = catalog.byId(copy.id);
      if (routine?.kind !== 'routine') continue;
      catalog.dependOn?.(routine);
      if (!caller.privileges('f', routine).includes('X'))
        throw permissionDenied('function', routine.name);
    }
  }

  usesField(type: SqlType, name: string, site: FieldSite): void {
    const row = userTypeName(withoutDomain(type));
    const id = type.fields?.find((field) => field.name === name)?.id;
    if (row === undefined || row.oid < FIRST_OBJECT_ID || id === undefined) return;
    const use = { row, id, name, site };
    (this.fields ??= []).push(use);
    this.notes?.field(use);
  }

  uses(column: RelColumn): void {
    this.#used.add(column.id);
    this.notes?.needs(column);
  }

  /** Records that the text could have another meaning if one of these tables had a further column (TXN-61). */
  usesAllColumns(tables: readonly ScopeTable[]): void {
    for (const { relation, covers = [] } of tables) {
      if (relation?.kind === 'table') this.#statement.wholeRowTables.add(relation);
      this.usesAllColumns(covers);
    }
  }

  get wholeRowTables(): readonly TableDescriptor[] {
    return [...this.#statement.wholeRowTables];
  }

  noteColumnsIn(scalar: Scalar): void {
    addScalarReads(scalar, this.#used);
  }

  /**
   * Marks a view's expression that becomes part of a change through the view. Its columns are read with the view's
   * privileges, not the statement's. `column` is the view column that the expression computes, if any.
   */
  asPartOfView(scalar: Scalar, column?: RelColumn): Scalar {
    this.noteColumnsIn(scalar);
    return implicit(scalar, column);
  }

  /** Views that are read under AS OF SYSTEM TIME, each with the index of its clause. */
  get pastViews(): Statement['pastViews'] {
    return this.#statement.pastViews;
  }

  /** The user-defined views that the statement reads, except under AS OF SYSTEM TIME. */
  get views(): readonly ViewDescriptor[] {
    return [...this.#statement.views.keys()];
  }

  /** The views that are read only by row security policies. */
  get viewsOfPolicies(): readonly ViewDescriptor[] {
    return this.views.filter((view) => this.#statement.views.get(view) === true);
  }

  bindQuery(query: Query, outer: Scope): BoundQuery {
    return this.#bindQuery(this, query, outer);
  }

  /** Runs `work`, and attaches `position` to any `SqlError` that it throws. */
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

  /** Resolves the target table of a change. Throws if the relation is not a modifiable table. */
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

  /** Rejects cross-database references: the database part of a qualified name must be the session's database. */
  checkDatabase(database: string | undefined, shown: string, position: number): void {
    if (database === undefined || this.#catalog.isCurrentDatabase?.(database) !== false) return;
    throw this.refused(`cross-database references are not implemented: ${shown}`, position);
  }
}

export function columnScalar(column: RelColumn): ColumnScalar {
  return { kind: 'column', type: column.type, id: column.id, name: column.name, position: -1 };
}
