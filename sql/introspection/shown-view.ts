/** The query of a view by the names that what it reads has today, so that it can be made again from its text. */
import type { FunctionCall, Query, TableAlias, TableRef } from '../parser/ast.ts';
import { parseStatements } from '../parser/parse.ts';
import { printQuery } from '../parser/print.ts';
import type {
  Descriptor,
  RelationDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import { asRelation, columnsByName } from '../catalog/descriptors.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import { isInput, routineKeyName } from '../catalog/routines.ts';

type Find = (id: number) => Descriptor | undefined;

export function shownView(view: ViewDescriptor, find: Find): string {
  const { uses = [] } = view;
  if (uses.every((use) => isSame(use, find(use.relationId)))) return view.sql;
  const [parsed] = parseStatements(view.sql);
  return printQuery(withNamesOfToday(parsed?.statement, uses, find) as Query);
}

/** What the catalog keeps of a text, with the names that the relations and functions in it have today. */
export function withNamesOfToday<T>(node: T, uses: readonly ViewUse[], find: Find): T {
  return rewritten(node, (part) => {
    if (part.kind === 'function call') return callOfToday(part, uses, find);
    const { schema, name } = part.name;
    const use = uses.find((each) => each.schema === schema && each.name === name);
    const now = use && asRelation(find(use.relationId));
    return use === undefined || now === undefined ? part : withNamesThen(part, use, now);
  }) as T;
}

/** Several that had one name are told apart by how many arguments they take. */
function callOfToday(call: FunctionCall, uses: readonly ViewUse[], find: Find): FunctionCall {
  const routines = uses
    .filter(({ schema, name }) => schema === call.schema && name === routineKeyName(call.name))
    .map(({ relationId }) => find(relationId))
    .filter((each) => each?.kind === 'routine');
  const fits = ({ parameters }: RoutineDescriptor): boolean =>
    parameters.filter(isInput).length === call.args.length;
  const now = routines.find(fits) ?? routines[0];
  return now === undefined ? call : { ...call, schema: now.schema, name: now.name };
}

function isSame(use: ViewUse, found: Descriptor | undefined): boolean {
  const now = asRelation(found);
  if (now?.schema !== use.schema || now.name !== use.name) return false;
  const columns = columnsByName(now);
  return use.columns.every(({ id, name }, i) => columns[i]?.id === id && columns[i].name === name);
}

/** The relation by its name of today, under an alias and with the columns that the query knows. */
function withNamesThen(item: TableRef, use: ViewUse, now: RelationDescriptor): TableRef {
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
  return { ...item, name, alias: isPlain ? undefined : as };
}

function rewritten(node: unknown, change: (part: TableRef | FunctionCall) => unknown): unknown {
  if (Array.isArray(node)) return node.map((each: unknown) => rewritten(each, change));
  if (typeof node !== 'object' || node === null) return node;
  const entries = Object.entries(node).map(([key, value]) => [key, rewritten(value, change)]);
  const copy = Object.fromEntries(entries) as TableRef | FunctionCall | { kind?: undefined };
  return copy.kind === 'table ref' || copy.kind === 'function call' ? change(copy) : copy;
}
