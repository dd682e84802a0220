/**
 * Deparses a view's query with the current names of the objects that it uses, so that the text can recreate the view.
 */
import { QueryNotes } from '../../binder/queries/query-notes.ts';
import { queryOf } from '../../binder/queries/views.ts';
import type {
  Descriptor,
  RelationDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../../catalog/descriptors.ts';
import { asRelation, columnsByName } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { isInput } from '../../catalog/routines/routines.ts';
import type { Expr, FunctionCall, TableAlias, TableRef, TypeName } from '../../parser/ast/ast.ts';
import { fullName, regclassLiteral } from '../../parser/names/relation-names.ts';
import { printQuery } from '../../parser/print/print.ts';
import { bindForDescription } from './view-binding.ts';
import { mapNamedObjects, objectNamed } from '../../catalog/named-objects.ts';
import { StoredNames } from '../../catalog/stored-names.ts';

type Find = (id: number) => Descriptor | undefined;

/** An expression that calls a function or an operator by name. */
type Call = FunctionCall | Extract<Expr, { readonly operator: string; readonly schema: unknown }>;
type RoutineOf = (call: Call) => RoutineDescriptor | undefined;

export function deparseView(view: ViewDescriptor, find: Find): string {
  const { uses = [] } = view;
  if (uses.every((use) => isSame(use, find(use.relationId)))) return view.sql;
  return printQuery(withCurrentNames(queryOf(view), uses, find, boundCalls(view, find)));
}

/**
 * Returns a function that finds the routine that a call in the view resolves to. The query is bound lazily, because
 * this is needed only for ambiguous names.
 */
function boundCalls(view: ViewDescriptor, find: Find): RoutineOf {
  let notes: QueryNotes | undefined;
  return (call) => {
    if (notes === undefined) {
      notes = new QueryNotes();
      bindForDescription(view, find, notes);
    }
    return notes.calledBy(call);
  };
}

/**
 * Rewrites a stored syntax tree to use the current names of its relations, types, functions and operators. If overloads
 * that shared a name now have different names, `routineOf` picks the one that a call means. Without it, the argument
 * count decides.
 */
export function withCurrentNames<T>(
  node: T,
  uses: readonly ViewUse[],
  find: Find,
  routineOf?: RoutineOf,
): T {
  const names = new StoredNames(
    { relation: () => undefined, type: () => undefined, collation: () => undefined, byId: find },
    uses,
  );
  const usesOf = (schema: string | undefined, key: string): ViewUse[] =>
    uses.filter((each) => each.schema === schema && each.name === key);
  const changesOf = (part: Expr | TableRef | TypeName): object | undefined => {
    const literal = regclassLiteral(part);
    if (literal !== undefined) {
      // Earlier releases did not quote names that contain `$`.
      const plain = (name: string): string =>
        name.replaceAll(/"([a-z_][a-z\d_]*\$[a-z\d_$]*)"/gu, '$1');
      const use = uses.find((each) => plain(fullName(each)) === plain(literal.value));
      const now = use?.indexOid === undefined ? use && asRelation(find(use.relationId)) : undefined;
      if (now !== undefined) return { operand: { ...literal, value: fullName(now) } };
    }
    const renamed = mapNamedObjects(
      part,
      (alias, text) =>
        objectNamed(alias, text, names, (...name) => names.relationInString(...name))?.text,
    );
    if (renamed !== undefined) return renamed;
    if (!('kind' in part)) {
      const [use] =
        'arrayDimensions' in part ? usesOf(part.schema, keyName('type', part.name)) : [];
      const now = use && find(use.relationId);
      return now && 'schema' in now ? { schema: now.schema, name: now.name } : undefined;
    }
    if (part.kind === 'collate') {
      const [use] = usesOf(part.collation.schema, keyName('collation', part.collation.name));
      const now = use && find(use.relationId);
      return now && { collation: { ...part.collation, schema: now.schema, name: now.name } };
    }

    if (part.kind === 'table ref') {
      const [use] = usesOf(part.name.schema, part.name.name);
      const now = use && asRelation(find(use.relationId));
      return now && aliasedToStoredNames(part, use, now);
    }
    if (!('schema' in part) || !(part.kind === 'function call' || 'operator' in part))
      return undefined;
    const named = usesOf(
      part.schema,
      keyName('routine', 'operator' in part ? part.operator : part.name),
    );
    const routines = named.map(({ relationId }) => find(relationId));
    const now = chosenBy(
      part,
      routines.filter((each) => each?.kind === 'routine'),
      routineOf,
    );
    return now && { schema: now.schema, ...(part.kind === 'function call' && { name: now.name }) };
  };
  return rewritten(node, changesOf) as T;
}

function chosenBy(
  call: Call,
  routines: readonly RoutineDescriptor[],
  routineOf: RoutineOf | undefined,
): RoutineDescriptor | undefined {
  const [first] = routines;
  if (routines.every(({ schema, name }) => schema === first?.schema && name === first.name))
    return first;
  const count = call.kind === 'function call' ? call.args.length : call.kind === 'unary' ? 1 : 2;
  const fits = ({ parameters }: RoutineDescriptor): boolean =>
    parameters.filter(isInput).length === count;
  return routineOf?.(call) ?? routines.find(fits) ?? first;
}

function isSame(use: ViewUse, found: Descriptor | undefined): boolean {
  const now = asRelation(found);
  if (now?.schema !== use.schema || now.name !== use.name) return false;
  const columns = columnsByName(now);
  return use.columns.every(({ id, name }, i) => columns[i]?.id === id && columns[i].name === name);
}

/**
 * Rewrites a table reference to the relation's current name. An alias preserves the old table and column names, which
 * the rest of the query uses.
 */
function aliasedToStoredNames(
  item: TableRef,
  use: ViewUse,
  now: RelationDescriptor,
): Pick<TableRef, 'name' | 'alias'> {
  const { alias, position } = item;
  const names = new Map(
    use.columns.map(({ id, name }, i) => [id, alias?.columns[i] ?? name] as const),
  );
  const taken = new Set(names.values());
  const columns = columnsByName(now).map(({ id, name }) => {
    const known = names.get(id);
    if (known !== undefined) return known;
    let free = name;
    for (let i = 1; taken.has(free); i++) free = `${name}_${i}`;
    taken.add(free);
    return free;
  });
  const isRenamed = columnsByName(now).some(({ name }, i) => columns[i] !== name);
  const as: TableAlias = {
    name: alias?.name ?? use.name,
    columns: isRenamed ? columns : [],
    position,
  };
  const isPlain = !isRenamed && as.name === now.name;
  const name = { ...item.name, schema: now.schema, name: now.name };
  return { name, alias: isPlain ? undefined : as };
}

function rewritten(
  node: unknown,
  changesOf: (part: Expr | TableRef | TypeName) => object | undefined,
): unknown {
  if (Array.isArray(node)) return node.map((each: unknown) => rewritten(each, changesOf));
  if (typeof node !== 'object' || node === null) return node;
  const entries = Object.entries(node).map(([key, value]: [string, unknown]) => {
    // Skip the target table of a data-modifying statement. `withCurrentTargetNames` renames it.
    return [key, key === 'table' ? value : rewritten(value, changesOf)];
  });
  return { ...Object.fromEntries(entries), ...changesOf(node as Expr) } as unknown;
}
