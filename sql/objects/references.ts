/** Builds the dependency edges that many kinds of objects have: on types, and on the objects that stored SQL names. */
import type { BindContext } from '../binder/bind-context.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { Scope } from '../binder/scope.ts';
import type { Address, Dependency } from '../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../catalog/dependencies.ts';
import type {
  Descriptor,
  NamedRelation,
  TableDescriptor,
  TypeDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import type { ExtensionMember } from '../catalog/extension-member.ts';
import { relationTextsIn } from '../catalog/named-relations.ts';
import { parseKeyName } from '../catalog/namespaces.ts';
import { descriptorOf, routinesCalled } from '../catalog/routines/called-routines.ts';
import { calleeIds } from '../catalog/routines/derived-routines.ts';
import { resolvedBodyOf } from '../catalog/routines/routines.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { isSimpleBuiltIn, typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import type { ConfigurationDescriptor } from '../catalog/types/search-objects.ts';
import { bindDomainCondition, bindValue, contextOf } from '../compile/row-expressions.ts';
import { callsIn, typeNamesIn } from '../ddl/names/named-types.ts';
import { withoutInheritance } from '../plan/stored-texts.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { enumOidOf } from '../types/enumeration.ts';
import type { DomainCheck, DomainDefinition, Embedded, SqlType } from '../types/sql-type.ts';
import { typeOid } from '../types/sql-type.ts';
import { isType, partsOf, userTypeName, userTypesIn } from '../types/user-types.ts';
import { nodesIn } from '../routines/body-nodes.ts';

/** Returns the edges to the user-defined types and functions in `types`. */
export function onTypes(from: Address, types: readonly Embedded[] = []): Dependency[] {
  const edges: Dependency[] = [];
  for (const each of types) {
    if (!isType(each)) edges.push(dependency(from, addressOf(descriptorOf(each))));
    else if (typeOid(each) >= FIRST_OBJECT_ID) {
      const id = enumOidOf(typeOid(each));
      const kind = id === typeOid(each) ? 'type' : 'array type';
      if (id >= FIRST_OBJECT_ID) edges.push(dependency(from, addressAt(kind, id)));
    }
  }
  return edges;
}

/** Returns the edges of an expression to what it embeds. It depends on an operator, and not on the operator's function. */
export function onEmbedded(
  from: Address,
  sql: string | undefined,
  types: readonly Embedded[] = [],
): Dependency[] {
  const ofOperators = routinesCalled(types).flatMap(calleeIds);
  if (sql === undefined || ofOperators.length === 0) return onTypes(from, types);
  const called = callsIn(parseExpression(sql)).map(({ name }) => name);
  const implied: Embedded[] = routinesCalled(types).filter(
    ({ id, name }) => ofOperators.includes(id) && !called.includes(name),
  );
  return onTypes(
    from,
    types.filter((each) => !implied.includes(each)),
  );
}

/**
 * Returns the edges of an expression that also embeds what the bodies of its functions use. A standard body has its own
 * edges to those objects. Any other body has none, so the expression keeps them from being dropped.
 */
export function onTypesTransitively(
  from: Address,
  sql: string | undefined,
  types: readonly Embedded[] = [],
): Dependency[] {
  const ofBodies = routinesCalled(types).flatMap((each) => resolvedBodyOf(each)?.uses ?? []);
  if (sql === undefined || ofBodies.length === 0) return onEmbedded(from, sql, types);
  const expr = parseExpression(sql);
  const names = new Set([...callsIn(expr), ...typeNamesIn(expr)].map(({ name }) => name));
  const isOnlyOfBody = (each: Embedded): boolean => {
    const { id, name = '' } = isType(each)
      ? { id: typeOid(each), name: userTypeName(each)?.name }
      : descriptorOf(each);
    return !names.has(name) && ofBodies.some(({ relationId }) => relationId === id);
  };
  return onEmbedded(
    from,
    sql,
    types.filter((type) => !isOnlyOfBody(type)),
  );
}

export function onCollation(from: Address, oid = 0): Dependency[] {
  return oid < FIRST_OBJECT_ID ? [] : [dependency(from, addressAt('collation', oid))];
}

/** Returns the edges of a column, attribute or domain to its type and collation. */
export function onDeclaredType(from: Address, type: SqlType): Dependency[] {
  return [...onTypes(from, [type]), ...onCollation(from, type.collation?.oid)];
}

/** Returns the edges of SQL whose names were resolved when it was stored. Needed columns stand for their relation. */
export function onUses(from: Address, uses: readonly ViewUse[] = []): Dependency[] {
  return uses.flatMap(({ relationId, name, columns, keyOid, indexOid, isSchema }) => {
    if (isSchema) return dependency(from, addressAt('schema', relationId));
    if (indexOid !== undefined) return dependency(from, addressAt('index', relationId, indexOid));
    const needed = columns
      .filter(({ isNeeded }) => isNeeded)
      .map(({ id }) => addressAt('column', relationId, id));
    if (needed.length === 0) needed.push(addressAt(parseKeyName(name).namespace, relationId));
    if (keyOid !== undefined) needed.push(addressAt('constraint', relationId, keyOid));
    return needed.map((to) => dependency(from, to));
  });
}

/**
 * Returns the edges of an expression to the fields of row types that it reads. The descriptor embeds these types, so
 * `bind` needs no catalog. A text that no longer binds has no edges, so that it cannot block DDL.
 */
function onFields(from: Address, bind: () => BindContext): Dependency[] {
  try {
    const { fields = [] } = bind();
    return fields.map(({ row, id }) => dependency(from, addressAt('column', row.oid, id)));
  } catch (error) {
    if (error instanceof SqlError) return [];
    throw error;
  }
}

function hasRowTypes(types: readonly Embedded[] = []): boolean {
  return userTypesIn(types).some(({ fields }) => fields !== undefined);
}

export function onFieldsOverRow(
  from: Address,
  sql: string | undefined,
  table: TableDescriptor,
): Dependency[] {
  if (sql === undefined) return [];
  const expr = parseExpression(sql);
  const isOwnRow = (node: Partial<Expr>): boolean =>
    node.kind === 'star ref' || (node.kind === 'column ref' && node.parts?.at(-1) === table.name);
  const readsOwnRow = nodesIn(expr).some(isOwnRow);
  if (!hasRowTypes(typesEmbeddedIn(table)) && !readsOwnRow) return [];
  const edges = onFields(
    from,
    () => bindValue(withoutInheritance(table), expr, sql, 'check constraints').ctx,
  );
  // A field of the table's own row is just a column, unlike a field of another value of the row type.
  return edges.map((edge) =>
    readsOwnRow && edge.to.id === table.id ? dependency(from, edge.to, 'auto') : edge,
  );
}

export function onFieldsOfDefault(
  from: Address,
  { defaultSql, defaultTypes }: Pick<DomainDefinition, 'defaultSql' | 'defaultTypes'>,
): Dependency[] {
  if (defaultSql === undefined || !hasRowTypes(defaultTypes)) return [];
  return onFields(from, () => {
    const ctx = contextOf(defaultSql, defaultTypes);
    new ExpressionBinder(ctx, new Scope()).bind(parseExpression(defaultSql));
    return ctx;
  });
}

export function onFieldsOfDomainCheck(
  from: Address,
  base: SqlType,
  { sql, types = [] }: DomainCheck,
): Dependency[] {
  if (!hasRowTypes([base, ...types])) return [];
  return onFields(from, () => bindDomainCondition(base, parseExpression(sql), sql, types).ctx);
}

/** Returns the edges of a default or check to the relations that it names in strings. */
export function onNamedRelations(
  from: Address,
  sql: string | undefined,
  named: readonly NamedRelation[] = [],
): Dependency[] {
  const texts = named.length === 0 ? [] : relationTextsIn(sql);
  return named
    .filter(({ text }) => texts.includes(text))
    .map(({ relationId }) => dependency(from, addressAt('relation', relationId)));
}

export function onConfigurations(
  from: Address,
  all: readonly ConfigurationDescriptor[] = [],
): Dependency[] {
  return all.map((each) => dependency(from, addressOf(each)));
}

/** Returns the edges of a partition's copy of an index, key or trigger. `parentOid` is absent for any other part. */
export function onOriginal(
  from: Address,
  holder: Descriptor,
  parentOid: number | undefined,
): Dependency[] {
  const parentId = holder.kind === 'table' ? holder.family?.parentIds[0] : undefined;
  if (parentOid === undefined || parentId === undefined) return [];
  return [
    dependency(from, addressAt(from.kind, parentId, parentOid), 'partition parent'),
    dependency(from, addressOf(holder), 'partition table'),
  ];
}

/** Returns the edges of a descriptor that defines a type: those of its array type, and those to what it embeds. */
export function ofTypeDefinition(
  holder: TableDescriptor | ViewDescriptor | TypeDescriptor,
): Dependency[] {
  const own = addressOf(holder);
  const type = addressAt('type', holder.id);
  const edges = [dependency(addressAt('array type', holder.id), type, 'internal')];
  if (holder.kind !== 'type') edges.push(dependency(type, own, 'internal'));
  const embed = (kind: Address['kind'], id = 0): void => {
    if (id >= FIRST_OBJECT_ID) edges.push(dependency(own, addressAt(kind, id), 'embedded'));
  };
  const visit = (part: Embedded): void => {
    if (isType(part)) {
      if (isSimpleBuiltIn(part)) return;
      embed('type', userTypeName(part)?.oid);
      embed('collation', part.collation?.oid);
    } else embed('routine', descriptorOf(part).id);
    partsOf(part).forEach(visit);
  };
  typesEmbeddedIn(holder).forEach(visit);
  return edges;
}

/** Returns the edge from the member of an extension to the extension. Other objects have none. */
export function onExtension(object: Descriptor & ExtensionMember): Dependency[] {
  const { extensionOid } = object;
  if (extensionOid === undefined) return [];
  return [dependency(addressOf(object), addressAt('extension', extensionOid), 'extension')];
}
