/** Policies in the system catalogs. Their conditions are deparsed with the current names of what they refer to. */
import { must } from '../../../base/assert.ts';
import type {
  PolicyCondition,
  Descriptor,
  TableDescriptor,
  ViewUse,
} from '../../catalog/descriptors.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { ColumnRef, Expr, StarRef, Query } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { printExpression } from '../../parser/print/print.ts';
import { withCurrentNames } from '../../pg-catalog/deparse/deparse-view.ts';
import type { PartIntrospection } from '../../pg-catalog/introspection.ts';
import { partNaming } from '../../pg-catalog/object-naming.ts';
import type { RelationFacts } from '../../pg-catalog/relation-facts.ts';
import { ofRelations } from '../../pg-catalog/row-sources.ts';
import { wholeRowOf } from '../../catalog/tables/own-references.ts';
import { policiesIn } from './policies.ts';

export const POLICY_INTROSPECTION: PartIntrospection = {
  rows: { pg_policy: [ofRelations(policyRows)] },
  ...partNaming('policy', CLASS.policy, policiesIn),
  comments(holder, add) {
    for (const { oid, comment } of policiesIn(holder)) add(CLASS.policy, oid, comment);
  },
};

const COMMANDS = { all: '*', select: 'r', insert: 'a', update: 'w', delete: 'd' } as const;

function* policyRows({ relation: table, others }: RelationFacts): Iterable<SystemRow> {
  if (table.kind !== 'table') return;
  const find = (id: number): Descriptor | undefined => (id === table.id ? table : others.get(id));
  const shown = (condition: PolicyCondition | undefined): string | undefined =>
    condition && deparseCondition(table, condition, find);
  for (const policy of policiesIn(table)) {
    yield {
      oid: must(policy.oid),
      polname: policy.name,
      polrelid: table.id,
      polcmd: COMMANDS[policy.command],
      polpermissive: policy.isPermissive,
      polroles: policy.roles,
      polqual: shown(policy.using),
      polwithcheck: shown(policy.check),
    };
  }
}

function deparseCondition(
  table: TableDescriptor,
  { sql, uses }: PolicyCondition,
  find: (id: number) => Descriptor | undefined,
): string {
  const own = uses.find(({ relationId }) => relationId === table.id);
  const expr = parseExpression(sql);
  const named = own === undefined ? expr : withCurrentColumnNames(expr, table, own, false);
  return printExpression(withCurrentNames(named, uses, find));
}

/**
 * Rewrites references to the policy table's columns with their current names. They are qualified only inside a
 * subquery.
 */
function withCurrentColumnNames<T>(
  node: T,
  table: TableDescriptor,
  own: ViewUse,
  isInQuery: boolean,
): T {
  const go = <P>(part: P, isInside = isInQuery): P =>
    withCurrentColumnNames(part, table, own, isInside);
  if (Array.isArray(node)) return node.map((each: unknown) => go(each)) as T;
  if (typeof node !== 'object' || node === null) return node;
  const { kind } = node as Partial<Expr | Query>;
  if (kind === 'column ref') {
    return renameColumnRef(node as unknown as ColumnRef, table, own, isInQuery) as T;
  }
  if (kind === 'star ref' && (node as unknown as StarRef).qualifier.at(-1) === own.name)
    return { ...node, qualifier: [table.name] };
  const isQuery = kind === 'query';
  if (isQuery && hasFromItemNamed(node, own.name)) return node;
  const entries = Object.entries(node).map(([key, part]: [string, unknown]) => {
    return [key, go(part, isInQuery || isQuery)] as const;
  });
  return Object.fromEntries(entries) as T;
}

function renameColumnRef(
  ref: ColumnRef,
  table: TableDescriptor,
  own: ViewUse,
  isInQuery: boolean,
): Expr {
  const [alias, name] = ref.parts;
  // The stored text qualifies every column, so the table's name alone is its whole row.
  if (alias === own.name && name === undefined) return wholeRowOf(table, ref.position);
  const id = own.columns.find((column) => column.name === name)?.id;
  const now = table.columns.find((column) => column.id === id);
  if (ref.parts.length !== 2 || alias !== own.name || now === undefined) return ref;
  return { ...ref, parts: isInQuery ? [table.name, now.name] : [now.name] };
}

/** Returns true if any FROM item in the query has this name or alias, which would shadow the policy's table. */
function hasFromItemNamed(node: unknown, name: string): boolean {
  if (typeof node !== 'object' || node === null) return false;
  const {
    kind,
    alias,
    name: own,
  } = node as {
    readonly kind?: unknown;
    readonly alias?: { readonly name?: unknown };
    readonly name?: { readonly name?: unknown };
  };
  const isItem =
    kind === 'table ref' ||
    kind === 'derived table' ||
    kind === 'function table' ||
    kind === 'rows from';
  if (isItem && (alias?.name ?? own?.name) === name) return true;
  return Object.values(node).some((part) => hasFromItemNamed(part, name));
}
