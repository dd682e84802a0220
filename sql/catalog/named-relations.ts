/**
 * The relations that defaults and checks name in strings, as in `nextval('public.s')` and `'public.t'::regclass`. The
 * descriptor records the id behind each string, and the string follows a rename of the relation.
 */
import { SqlError } from '../errors/sql-error.ts';
import type { Expr, StringLiteral } from '../parser/ast/ast.ts';
import { isBareLiteral } from '../parser/ast/nodes.ts';
import {
  fullName,
  regclassLiteral,
  relationOfText,
  SEQUENCE_FUNCTIONS,
} from '../parser/names/relation-names.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print/print.ts';
import type { Descriptor, TableDescriptor, TypeDescriptor, ViewDescriptor } from './descriptors.ts';
import { ProcessCache } from '../../base/cache/process-cache.ts';

type Holder = TableDescriptor | ViewDescriptor | TypeDescriptor;

export function mayNameRelations(descriptor: Descriptor): descriptor is Holder {
  return descriptor.kind === 'table' || descriptor.kind === 'view' || descriptor.kind === 'type';
}

/** Returns the string literals that name sequences in calls of `nextval()` and the other sequence functions. */
export function sequenceLiteralsIn(expr: Expr): StringLiteral[] {
  const found: StringLiteral[] = [];
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return;
    const call = node as Expr;
    const first = call.kind === 'function call' && isSequenceCall(call) ? call.args[0] : undefined;
    if (first !== undefined) {
      const text = sequenceArgument(first);
      if (text.kind === 'string') found.push(text);
    }
    Object.values(node).forEach(visit);
  };
  visit(expr);
  return found;
}

/** Tells the built-in sequence functions from user-defined functions of the same name, as far as the syntax can. */
function isSequenceCall({ schema, name, args }: Extract<Expr, { kind: 'function call' }>): boolean {
  if (!SEQUENCE_FUNCTIONS.has(name) || (schema ?? 'pg_catalog') !== 'pg_catalog') return false;
  return name === 'setval' ? args.length > 1 : args.length === 1;
}

/** Strips the cast from `'s'::regclass`, which is the form that dumps and drivers write. */
export function sequenceArgument(arg: Expr): Expr {
  return arg.kind === 'cast' && arg.type.name === 'regclass' ? arg.operand : arg;
}

/** Returns the string literals that name relations, as the argument of a sequence function or as a `regclass`. */
export function relationLiteralsIn(expr: Expr): ReadonlySet<StringLiteral> {
  if (isBareLiteral(expr)) return new Set();
  const found = new Set(sequenceLiteralsIn(expr));
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return;
    const literal = regclassLiteral(node);
    if (literal !== undefined && !/^(\d+|-)$/.test(literal.value)) found.add(literal);
    Object.values(node).forEach(visit);
  };
  visit(expr);
  return found;
}

const texts = new ProcessCache<readonly string[]>();

/** Returns the strings with which a stored expression names relations. */
export function relationTextsIn(sql: string | undefined): readonly string[] {
  // Only a shortcut: the printer quotes every string in this way, and the syntax tree decides.
  if (sql?.includes("'") !== true) return [];
  let found = texts.get(sql);
  if (found === undefined) {
    found = Array.from(relationLiteralsIn(parseExpression(sql)), ({ value }) => value).filter(
      isName,
    );
    texts.set(sql, found);
  }
  return found;
}

/** Older releases stored any string, and reported an invalid name only when the expression was evaluated. */
function isName(text: string): boolean {
  try {
    relationOfText(text);
    return true;
  } catch (error) {
    if (error instanceof SqlError) return false;
    throw error;
  }
}

export function relationTextsOf(holder: Holder): ReadonlySet<string> {
  const found = new Set<string>();
  const add = (sql: string | undefined): void => {
    if (sql !== undefined) relationTextsIn(sql).forEach((text) => found.add(text));
  };
  if (holder.kind === 'type') add(holder.domain?.defaultSql);
  else holder.columns.forEach(({ defaultSql }) => add(defaultSql));
  const checked =
    holder.kind === 'type' ? holder.domain : holder.kind === 'table' ? holder : undefined;
  checked?.checks.forEach(({ sql }) => add(sql));
  return found;
}

/** Returns the schemas in which to look for the name in a string. Only early releases stored unqualified names. */
export function placesOf(
  holder: Holder,
  text: string,
): { readonly schemas: readonly string[]; readonly name: string } {
  const { schema, name } = relationOfText(text);
  return { schemas: schema === undefined ? [holder.schema, 'public'] : [schema], name };
}

/** Rewrites the strings that name `relation` to its current name. Returns `holder` itself if there are none. */
export function withRelationRenamed(holder: Holder, relation: Descriptor): Holder {
  const value = fullName(relation);
  const old = (holder.namedRelations ?? [])
    .filter(({ relationId, text }) => relationId === relation.id && text !== value)
    .map(({ text }) => text);
  if (old.length === 0) return holder;
  const renamed = (sql: string): string => {
    if (!relationTextsIn(sql).some((text) => old.includes(text))) return sql;
    const expr = structuredClone(parseExpression(sql));
    for (const literal of relationLiteralsIn(expr))
      if (old.includes(literal.value)) Object.assign(literal, { value });
    return printExpression(expr);
  };
  const inDefault = <T extends { readonly defaultSql?: string | undefined }>(each: T): T => {
    return { ...each, defaultSql: each.defaultSql && renamed(each.defaultSql) };
  };
  const inCheck = <T extends { readonly sql: string }>(each: T): T => ({
    ...each,
    sql: renamed(each.sql),
  });
  switch (holder.kind) {
    case 'table':
      return {
        ...holder,
        columns: holder.columns.map(inDefault),
        checks: holder.checks.map(inCheck),
      };
    case 'view':
      return { ...holder, columns: holder.columns.map(inDefault) };
    case 'type': {
      const { domain } = holder;
      return {
        ...holder,
        domain: domain && { ...inDefault(domain), checks: domain.checks.map(inCheck) },
      };
    }
  }
}
