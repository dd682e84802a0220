/** Rewrites the syntax that reads the fields of a row type, after fields are renamed, added or dropped. */
import { must } from '../../base/assert.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { outputName } from '../binder/queries/output-name.ts';
import type { FieldSite, FieldUse } from '../binder/queries/query-notes.ts';
import type { Expr, FunctionTable, RowsFrom, SelectItem } from '../parser/ast/ast.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import { typeOid } from '../types/sql-type.ts';

type Node = Expr | SelectItem | FunctionTable | RowsFrom;

export class FieldRewriter {
  readonly #uses: readonly FieldUse[];
  /** The uses without those of the FROM columns that the query never reads. */
  readonly #needed: readonly FieldUse[];
  readonly #had: readonly RecordField[];
  readonly #has: readonly RecordField[];

  /** `ctx` is the context that bound the text with the type `before`. */
  constructor(ctx: BindContext, before: SqlType, after: SqlType) {
    this.#uses = (ctx.fields ?? []).filter(({ row }) => row.oid === typeOid(before));
    this.#needed = ctx.notes?.fields ?? this.#uses;
    this.#had = before.fields ?? [];
    this.#has = after.fields ?? [];
  }

  /** Rewrites one node, without its children. */
  rewrite<T extends Node>(node: T): T {
    switch (node.kind) {
      case 'field':
      case 'function call': {
        const use = this.#usesAt(node.kind, node.position).find(({ name }) => name === node.name);
        return use === undefined ? node : { ...node, name: this.#newName(use) };
      }
      case 'column ref': {
        const parts = [...node.parts];
        for (const use of this.#usesAt(node.kind, node.position))
          if (use.site.kind === 'column ref') parts[use.site.part] = this.#newName(use);
        return { ...node, parts };
      }
      case 'function table':
      case 'rows from':
        return { ...node, alias: this.#aliasOf(node) };
      default:
        return node;
    }
  }

  /** Replaces a list item `(value).*` with the fields that it stood for, if the type now has other field names. */
  expandStar(item: unknown): readonly unknown[] {
    const node = item as Node | null | undefined;
    const star = node?.kind === 'select expr' ? node.expr : node;
    if (star?.kind !== 'field' || star.name !== undefined) return [item];
    const isSame = this.#has.every(({ name }, i) => name === this.#had[i]?.name);
    const site = this.#usesAt('star', star.position)[0]?.site;
    if (isSame || site?.kind !== 'star') return [item];
    // `(t).a` would name a column of the table `t` as it was when the text was stored, and `(t.*).a` names a field.
    const operand: Expr =
      site.isTable && star.operand.kind === 'column ref'
        ? { kind: 'star ref', qualifier: star.operand.parts, position: star.position }
        : star.operand;
    return this.#had.map((field) => {
      const expr = { ...star, operand, name: this.#newName(field) };
      return star === node ? expr : { ...node, expr, alias: field.name };
    });
  }

  /** Returns the alias that keeps the column names of a function in FROM. Column aliases apply by position. */
  #aliasOf(item: FunctionTable | RowsFrom): FunctionTable['alias'] {
    const { alias, position } = item;
    const uses = this.#usesAt('from', position);
    const sites = uses.flatMap(({ site }) => (site.kind === 'from' ? site : []));
    const names = sites[0]?.names;
    if (names === undefined) return alias;
    const aliases = names.map((_name, i) => alias?.columns[i]);
    const columns = names.map((name, i) => ({ name, alias: aliases[i] }));
    // Later rows are replaced first, so that the indexes of earlier ones stay valid.
    for (const start of [...new Set(sites.map((site) => site.start))].sort((a, b) => b - a)) {
      const replaced = this.#has.map(({ id, name }) => {
        // A column gets a new id when its type changes, so it is also looked up by name.
        const old =
          this.#had.find((each) => each.id === id) ?? this.#had.find((each) => each.name === name);
        if (old === undefined) return { name, alias: undefined };
        const isRead = uses.some((use) => use.id === old.id && this.#needed.includes(use));
        const kept = (isRead || aliases.includes(name)) && old.name !== name ? old.name : undefined;
        return { name, alias: aliases[start + this.#had.indexOf(old)] ?? kept };
      });
      columns.splice(start, this.#had.length, ...replaced);
    }
    const count = columns.findLastIndex((column) => column.alias !== undefined) + 1;
    if (count === 0 && alias === undefined) return undefined;
    const { call } = item.kind === 'rows from' ? must(item.functions[0]) : item;
    return {
      name: alias?.name ?? outputName(call),
      columns: columns.slice(0, count).map((column) => column.alias ?? column.name),
      position,
    };
  }

  #usesAt(kind: FieldSite['kind'], position: number): readonly FieldUse[] {
    return this.#uses.filter(({ site }) => site.kind === kind && site.position === position);
  }

  #newName({ id, name }: Pick<RecordField, 'id' | 'name'>): string {
    return this.#has.find((field) => field.id === id)?.name ?? name;
  }
}
