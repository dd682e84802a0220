/**
 * Records how the binder resolved the names in a query or expression that the catalog will store, such as a view or a
 * policy. The stored text must keep its meaning when the search path or the tables change. `qualify` returns the syntax
 * tree with relations qualified by schema, columns qualified by alias, and `*` and NATURAL expanded. `uses` returns the
 * objects that the text depends on.
 */
import { must } from '../../../base/assert.ts';
import type { RelColumn } from '../../algebra/rel.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import type { RelationDescriptor, ViewUse } from '../../catalog/descriptors.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type {
  Cast,
  ColumnRef,
  DerivedTable,
  Expr,
  FunctionCall,
  Join,
  QualifiedName,
  Query,
  SelectExpr,
  SelectItem,
  SelectStar,
  TableRef,
  TypeName,
} from '../../parser/ast/ast.ts';
import type { RowStatement } from '../../parser/ast/ast-change.ts';
import { parseExpression } from '../../parser/parse.ts';
import { quoteLiteral } from '../../parser/print/print.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import type { Collation } from '../../types/text/collation.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import type { UserTypeName, SqlType } from '../../types/sql-type.ts';
import { userTypeName, namedPart } from '../../types/user-types.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type { ConfigurationDescriptor } from '../../catalog/types/search-objects.ts';
import type { Scope, ScopeColumn } from '../scope.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { REGCLASS } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';

/** A field of a user-defined row type that an expression reads. */
export interface FieldUse {
  readonly row: UserTypeName;
  readonly id: number;
  readonly name: string;
  readonly site: FieldSite;
}

/** The syntax that reads a field. `position` is that of its node in the text. */
export type FieldSite = { readonly position: number } & (
  | { readonly kind: 'field' | 'function call' }
  | { readonly kind: 'star'; readonly isTable: boolean }
  | { readonly kind: 'column ref'; readonly part: number }
  | {
      /** A function in FROM. It reads the field only if the query reads `column`. */
      readonly kind: 'from';
      readonly column: ColumnId;
      /** The names of all columns of the FROM item, without aliases. */
      readonly names: readonly string[];
      /** The index in `names` of the row's first field. */
      readonly start: number;
    }
);

export class QueryNotes {
  readonly #fields: FieldUse[] = [];
  readonly #relations: {
    readonly relation: RelationDescriptor;
    readonly columns: readonly RelColumn[];
  }[] = [];
  readonly #needed = new Set<ColumnId>();
  readonly #types = new Map<number, UserTypeName>();
  readonly #routines = new Map<number, RoutineDescriptor>();
  readonly #configurations = new Map<number, ConfigurationDescriptor>();
  readonly #called = new Map<object, RoutineDescriptor>();
  readonly #operators = new Map<number, RoutineDescriptor>();
  readonly #collations = new Map<number, Collation>();
  /** The literals that name objects, by their positions in the text. `text` has the qualified names. */
  readonly #literals = new Map<
    number,
    { readonly type: SqlType; readonly text: string; readonly uses: readonly ViewUse[] }
  >();
  /** For each syntax tree node, the properties to replace in the stored form. */
  readonly #changes = new Map<unknown, object>();
  readonly #calls = new Map<unknown, FunctionCall>();
  readonly #stars = new Map<unknown, readonly SelectExpr[]>();
  #subqueryNames: Set<string> | undefined;

  /** The name that qualifies parameters, if the text is a routine's body. */
  readonly #label: string | undefined;

  constructor(label?: string) {
    this.#label = label;
  }

  /** Qualifies a parameter with the routine's name, so that a column that is added later cannot be mistaken for it. */
  parameter(ref: ColumnRef): void {
    const label = this.#label;
    if (label === undefined || (ref.parts.length > 1 && ref.parts[0] === label)) return;
    this.#changes.set(ref, { parts: [label, ...ref.parts] });
  }

  relation(item: TableRef, relation: RelationDescriptor, columns: readonly RelColumn[]): void {
    this.reads(relation, columns);
    const { schema, name } = relation;
    this.#changes.set(item, { name: { ...item.name, catalog: undefined, schema, name } });
  }

  /** Records the relation that an INSERT, UPDATE, DELETE or MERGE modifies. */
  target(
    written: QualifiedName,
    relation: RelationDescriptor,
    columns: readonly RelColumn[],
  ): void {
    this.reads(relation, columns);
    this.#changes.set(written, {
      catalog: undefined,
      schema: relation.schema,
      name: relation.name,
    });
  }

  /** Records that the string literal at `position` names a relation. */
  literal(position: number, relation: RelationDescriptor): void {
    // pg_catalog is searched first in stored text, whatever the search path is.
    const { id: relationId, schema, name } = relation;
    const uses = isSystemRelation(relation) ? [] : [{ relationId, schema, name, columns: [] }];
    if (schema !== 'pg_catalog') this.objects(position, REGCLASS, fullName(relation), uses);
  }

  /** Records that the literal of `type` at `position` names objects, and is to be stored as `text`. */
  objects(position: number, type: SqlType, text: string, uses: readonly ViewUse[]): void {
    this.#literals.set(position, { type, text, uses });
  }

  /**
   * Records a dependency on a relation without rewriting a name. The table of a policy, for example, is not named in
   * its text.
   */
  reads(relation: RelationDescriptor, columns: readonly RelColumn[]): void {
    this.#relations.push({ relation, columns });
  }

  /**
   * Records a use of a user-defined type. `name` is the node that names the type, or undefined if a literal was
   * implicitly coerced to it.
   */
  type(name: TypeName | FunctionCall | undefined, type: SqlType): void {
    const made = userTypeName(namedPart(type));
    if (made === undefined) return;
    if (made.oid >= FIRST_OBJECT_ID) this.#types.set(made.oid, made);
    if (name !== undefined) this.#changes.set(name, { schema: made.schema });
  }

  collation(name: QualifiedName, collation: Collation): void {
    const { oid, schema } = collation;
    if (schema === 'pg_catalog') return;
    this.#collations.set(oid, collation);
    this.#changes.set(name, { schema });
  }

  /** Records that `call`, a function call or operator node, resolved to a user-defined routine. */
  routine(call: object, routine: RoutineDescriptor): void {
    this.#routines.set(routine.id, routine);
    this.#changes.set(call, { schema: routine.schema });
    this.#called.set(call, routine);
  }

  /** Records that the operator at `position` belongs to an extension. */
  operator(position: number, routine: RoutineDescriptor): void {
    this.#routines.set(routine.id, routine);
    this.#operators.set(position, routine);
  }

  /** Returns the user-defined or native operator that a node of the syntax tree applies. */
  operatorOf(node: object): RoutineDescriptor | undefined {
    const { kind, position } = node as Expr;
    if (kind !== 'unary' && kind !== 'binary' && kind !== 'quantified') return undefined;
    return this.#called.get(node) ?? this.#operators.get(position);
  }

  /** The user-defined and native routines that the text calls. */
  get routines(): readonly RoutineDescriptor[] {
    return [...this.#routines.values()];
  }

  calledBy(call: object): RoutineDescriptor | undefined {
    return this.#called.get(call);
  }

  /** Records that the field notation `t.f` resolved to the call `f(t)`. The stored form contains the call. */
  resolvedAsCall(written: Expr, call: FunctionCall): void {
    this.#calls.set(written, call);
  }

  /**
   * Records that a literal names a text search configuration. `value` is the qualified name to store in the literal.
   */
  configuration(literal: Expr, value: string, made: ConfigurationDescriptor): void {
    this.#configurations.set(made.id, made);
    this.#changes.set(literal, { value });
  }

  field(use: FieldUse): void {
    this.#fields.push(use);
  }

  get fields(): readonly FieldUse[] {
    return this.#fields.filter(({ site }) => site.kind !== 'from' || this.#needed.has(site.column));
  }

  needs(column: RelColumn): void {
    this.#needed.add(column.id);
  }

  /**
   * Records the alias-qualified form of a column reference. If `parts` is undefined, the reference is stored as
   * written.
   */
  column(ref: ColumnRef, parts: readonly string[] | undefined): void {
    if (parts !== undefined) this.#changes.set(ref, { parts });
  }

  /**
   * Expands `*` into a list of columns. If a column has no unambiguous name, the `*` is kept. That only happens in a
   * subquery, and the outer query cannot refer to such a column.
   */
  star(star: SelectStar, columns: readonly ScopeColumn[], scope: Scope): void {
    const items = columns.flatMap((source) => {
      const { name } = source;
      const isOnly = scope.columns.filter((each) => each.name === name).length === 1;
      const parts = scope.qualified(source) ?? (isOnly ? [name] : undefined);
      return parts === undefined ? [] : [{ name, parts }];
    });
    if (items.length < columns.length) return;
    const { position } = star;
    const exprs = items.map(({ name, parts }): SelectExpr => {
      const alias = parts.at(-1) === name ? undefined : name;
      const expr: ColumnRef = { kind: 'column ref', parts, position };
      return { kind: 'select expr', expr, alias, position };
    });
    this.#stars.set(star, exprs);
  }

  /** Gives a subquery without an alias one that `text` does not contain, so that its columns can be qualified. */
  nameSubquery(item: DerivedTable, text: string): string {
    // A NOT MATERIALIZED query in WITH is bound more than once.
    const known = (this.#changes.get(item) as DerivedTable | undefined)?.alias;
    if (known !== undefined) return known.name;
    const taken = (this.#subqueryNames ??= new Set(
      text.toLowerCase().match(/unnamed_subquery\w*/g),
    ));
    let name = 'unnamed_subquery';
    for (let i = taken.size; taken.has(name); i++) name = `unnamed_subquery_${i}`;
    taken.add(name);
    this.#changes.set(item, { alias: { name, columns: [], position: item.position } });
    return name;
  }

  naturalJoin(join: Join, names: readonly string[]): void {
    const { position } = join;
    const using = names.map((name) => ({ name, position }));
    const always = { kind: 'boolean', value: true, position };
    const on = names.length === 0 ? always : undefined;
    this.#changes.set(join, { natural: false, using, on });
  }

  qualify<T extends Query | RowStatement | Expr>(node: T): T {
    return this.#rewritten(node) as T;
  }

  uses(): readonly ViewUse[] {
    const uses = new Map<number, ViewUse>();
    for (const [relationId, { schema, name }] of this.#collations) {
      uses.set(relationId, { relationId, schema, name: keyName('collation', name), columns: [] });
    }
    for (const [relationId, { schema, name }] of this.#routines) {
      uses.set(relationId, { relationId, schema, name: keyName('routine', name), columns: [] });
    }
    for (const [relationId, { schema, name }] of this.#configurations) {
      uses.set(relationId, {
        relationId,
        schema,
        name: keyName('text search configuration', name),
        columns: [],
      });
    }
    for (const { relation, columns } of this.#relations) {
      if (isSystemRelation(relation)) continue;
      const { id, schema, name } = relation;
      const before = uses.get(id)?.columns;
      uses.set(id, {
        relationId: id,
        schema,
        name,
        columns: columnsByName(relation).map((column, i) => {
          const isNeeded = this.#needed.has(must(columns[i]).id) || before?.[i]?.isNeeded === true;
          return { id: column.id, name: column.name, isNeeded };
        }),
      });
    }
    // A relation may be both read and used as a row type. Types come last, so that a search by id finds the relation's
    // entry.
    const types = [...this.#types].map(([relationId, { schema, name }]): ViewUse => {
      return { relationId, schema, name: keyName('type', name), columns: [] };
    });
    const fields = new Map<string, ViewUse>();
    for (const { row, id, name } of this.fields) {
      const columns = [{ id, name, isNeeded: true }];
      fields.set(`${row.oid} ${id}`, {
        relationId: row.oid,
        schema: row.schema,
        name: keyName('type', row.name),
        columns,
      });
    }
    const all = [...uses.values(), ...types];
    for (const use of this.#literals.values().flatMap((literal) => literal.uses)) {
      const isKnown = all.some(
        (each) => each.relationId === use.relationId && each.name === use.name,
      );
      if (!isKnown) all.push(use);
    }
    return [...all, ...fields.values()];
  }

  /** Returns the stored form of a literal that names objects. It has a cast, which the written literal may lack. */
  #qualifiedLiteral(expr: Expr): Expr | undefined {
    const literal = expr.kind === 'cast' ? expr.operand : expr;
    const named = literal.kind === 'string' ? this.#literals.get(literal.position) : undefined;
    if (named === undefined) return undefined;
    const stored = parseExpression(
      `${quoteLiteral(named.text)}::${displayName(named.type)}`,
    ) as Cast;
    // The written cast may be to a domain.
    return expr.kind !== 'cast' || expr.type.name === stored.type.name ? stored : undefined;
  }

  #rewritten(node: unknown): unknown {
    if (Array.isArray(node)) {
      return (node as unknown[]).flatMap((each): readonly unknown[] => {
        return this.#stars.get(each) ?? [this.#rewritten(each)];
      });
    }
    if (typeof node !== 'object' || node === null) return node;
    const call = this.#calls.get(node);
    if (call !== undefined) return this.#rewritten(call);
    const literal = this.#qualifiedLiteral(node as Expr);
    if (literal !== undefined) return literal;
    const entries = Object.entries(node).map(([key, value]) => [key, this.#rewritten(value)]);
    const operator = this.operatorOf(node);
    if (operator !== undefined) entries.push(['schema', operator.schema]);
    const item = node as SelectItem;
    // The cast that is added to the literal would change the output column's name, so set an explicit alias.
    if (
      item.kind === 'select expr' &&
      item.expr.kind === 'string' &&
      this.#literals.has(item.expr.position)
    ) {
      entries.push(['alias', item.alias ?? '?column?']);
    }
    return { ...Object.fromEntries(entries), ...this.#changes.get(node) } as unknown;
  }
}
