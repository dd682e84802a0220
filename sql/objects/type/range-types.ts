/**
 * CREATE TYPE ... AS RANGE. It builds the definition that the descriptors of a range type and its multirange type
 * share.
 */
import type { Steps } from '../../../base/steps.ts';
import type { TypeDescriptor } from '../../catalog/descriptors.ts';
import { noOperatorClass } from '../../catalog/tables/operator-classes.ts';
import { resolveTypeName } from '../../catalog/types/type-names.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RangeOption } from '../../parser/ast/ast-types.ts';
import type { TypeName } from '../../parser/ast/ast.ts';
import { userTypesIn } from '../../types/user-types.ts';
import type { RangeDefinition } from '../../types/user-types.ts';
import { displayName } from '../../types/type-registry.ts';
import { isCollatable, orderName } from '../../types/text/collation.ts';
import { withModifier, type SqlType } from '../../types/sql-type.ts';
import { truncateName } from '../../types/modules/strings.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { isComparable } from '../../types/compare.ts';

/** The accepted options. `subtype_diff` is ignored, because it only helps PostgreSQL's GiST indexes. */
const OPTIONS = ['subtype', 'subtype_diff', 'multirange_type_name', 'collation'];
const UNSUPPORTED_OPTIONS = ['canonical', 'subtype_opclass'];

export function* defineRange(
  editor: SchemaEditor,
  { id: oid, schema, name }: Pick<TypeDescriptor, 'id' | 'schema' | 'name'>,
  options: readonly RangeOption[],
): Steps<RangeDefinition> {
  const given = optionsByName(options);
  const written = given.get('subtype');
  if (written === undefined) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'type attribute "subtype" is required');
  }
  const subtype = withModifier(resolveTypeName(written, yield* editor.typesFor(written)), -1);
  if (userTypesIn([subtype]).length > 0 || (subtype.element ?? subtype).name === 'reg') {
    throw notSupported(
      `range types with subtype ${displayName(subtype)} are not supported`,
      'Use a built-in type as the subtype.',
    );
  }
  if (!isComparable(subtype)) {
    const hint =
      'You must specify an operator class for the range type ' +
      'or define a default operator class for the subtype.';
    throw noOperatorClass('btree', subtype, undefined).with({ hint });
  }
  const collation = given.get('collation')?.name;
  if (collation !== undefined && !isCollatable(subtype)) {
    const message = 'range collation specified but subtype does not support collation';
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
  }
  if (collation !== undefined && !['C', 'POSIX', 'default'].includes(collation)) {
    throw notSupported('range types with an ICU collation are not supported');
  }
  const usesDefault = collation === undefined ? followsLocale(subtype) : collation === 'default';
  if (usesDefault && orderName(yield* editor.defaultCollation()) !== '') {
    throw notSupported(
      "range types that sort by the database's locale are not supported",
      'Add the option collation = "C" to compare the bounds by code point.',
    );
  }
  const multirange = given.get('multirange_type_name');
  if ((multirange?.schema ?? schema) !== schema) {
    throw notSupported(
      'a multirange type in a different schema from its range type is not supported',
    );
  }
  const derived = name.includes('range')
    ? name.replace('range', 'multirange')
    : `${name}_multirange`;
  return {
    subtype,
    range: { oid, name },
    multirange: {
      oid: yield* editor.newObjectId(),
      name: multirange?.name ?? truncateName(derived),
    },
  };
}

/** Whether the values sort by the database's locale, unless a collation is given. */
export function followsLocale(subtype: SqlType): boolean {
  return isCollatable(subtype) && (subtype.element ?? subtype).name !== 'name';
}

function optionsByName(options: readonly RangeOption[]): ReadonlyMap<string, TypeName> {
  const given = new Map<string, TypeName>();
  for (const { name, value } of options) {
    if (UNSUPPORTED_OPTIONS.includes(name))
      throw notSupported(`range type option ${name} is not supported`);
    if (!OPTIONS.includes(name)) {
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, `type attribute "${name}" not recognized`);
    }
    if (given.has(name))
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'conflicting or redundant options');
    given.set(name, value);
  }
  return given;
}
