/** Resolves the relations that defaults and checks name in strings (see named-relations.ts). */
import type { Steps } from '../../../base/steps.ts';
import type { Descriptor, NamedRelation } from '../../catalog/descriptors.ts';
import {
  mayNameRelations,
  placesOf,
  relationLiteralsIn,
  relationTextsOf,
  sequenceArgument,
  sequenceLiteralsIn,
} from '../../catalog/named-relations.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { undefinedTable } from '../../errors/sql-error.ts';
import type { Expr, StringLiteral } from '../../parser/ast/ast.ts';
import { fullName, plainName, relationOfText } from '../../parser/names/relation-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { REGCLASS } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import type { Found } from './schema-names.ts';

/**
 * Schema-qualifies the relations that a new default or check names, so that its meaning does not depend on the search
 * path.
 */
export function* withQualifiedStrings(editor: SchemaEditor, written: Expr): Steps<Expr> {
  if (relationLiteralsIn(written).size === 0) return written;
  const expr = structuredClone(written);
  for (const literal of relationLiteralsIn(expr)) {
    const found = yield* relationNamedBy(editor, literal);
    if (found === undefined) continue;
    const { name } = relationOfText(literal.value);
    Object.assign(literal, { value: fullName({ schema: found.schema, name }) });
  }
  return expr;
}

/** Does the same for a default of a value of `type`, and fails with 42P01 if a sequence does not exist. */
export function* qualifiedDefault(editor: SchemaEditor, written: Expr, type: SqlType): Steps<Expr> {
  // Only a string with a cast is recognized as a relation's name in stored text.
  const isRelation = written.kind === 'string' && type.oid === REGCLASS.oid;
  const expr = isRelation
    ? ({ ...parseExpression("''::regclass"), operand: written, position: written.position } as Expr)
    : written;
  const sequences = new Set<unknown>();
  for (const literal of sequenceLiteralsIn(expr)) {
    const found = yield* relationNamedBy(editor, literal);
    if (found?.kind === 'sequence') sequences.add(literal);
    if (found !== undefined) continue;
    editor.ports.at(literal.position, () => {
      throw undefinedTable(plainName(literal.value));
    });
  }
  return yield* withQualifiedStrings(
    editor,
    sequences.size === 0 ? expr : (withoutCasts(expr, sequences) as Expr),
  );
}

function relationNamedBy(
  editor: SchemaEditor,
  { value, position }: StringLiteral,
): Steps<Found | undefined> {
  return editor.find({ ...relationOfText(value), catalog: undefined, position });
}

/** Removes the redundant `regclass` casts around `literals`. */
function withoutCasts(node: unknown, literals: ReadonlySet<unknown>): unknown {
  if (Array.isArray(node)) return node.map((each) => withoutCasts(each, literals));
  if (typeof node !== 'object' || node === null) return node;
  const operand = sequenceArgument(node as Expr);
  if (literals.has(operand)) return operand;
  return Object.fromEntries(
    Object.entries(node).map(([key, value]) => [key, withoutCasts(value, literals)]),
  );
}

/**
 * Returns the descriptor with its `namedRelations`. A string keeps the relation that it had in the version `before`.
 * The others are looked up, without checking USAGE on their schemas, because the user did not write them just now.
 */
export function* withNamedRelations<D extends Descriptor>(
  catalog: NameLookup,
  holder: D,
  before: Descriptor | undefined,
): Steps<D> {
  if (!mayNameRelations(holder)) return holder;
  const known =
    before !== undefined && mayNameRelations(before) ? before.namedRelations : undefined;
  const named: NamedRelation[] = [];
  for (const text of relationTextsOf(holder)) {
    const kept = known?.find((each) => each.text === text && !catalog.hasDropped(each.relationId));
    const relationId = kept?.relationId ?? (yield* lookUp(catalog, placesOf(holder, text)));
    if (relationId !== undefined) named.push({ text, relationId });
  }
  if (named.length === 0 && holder.namedRelations === undefined) return holder;
  return { ...holder, namedRelations: named.length === 0 ? undefined : named };
}

export type NameLookup = Pick<TxnCatalog, 'nameInTxn' | 'hasDropped'>;

function* lookUp(
  catalog: NameLookup,
  { schemas, name }: ReturnType<typeof placesOf>,
): Steps<number | undefined> {
  for (const schema of schemas) {
    const entry = yield* catalog.nameInTxn(schema, name);
    if (entry !== undefined) return entry.kind === 'index' ? undefined : entry.id;
  }
  return undefined;
}
