/**
 * CREATE, ALTER and DROP COLLATION. A column's type embeds a copy of its collation, so renaming a collation changes
 * every table that uses it. Its rules never change (ADR 0025).
 */
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressOf } from '../../catalog/dependencies.ts';
import type { CollationDescriptor } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  AlterCollation,
  CreateCollation,
  StorageParameter,
} from '../../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { TEXT } from '../../types/sql-type.ts';
import { checkLocale, definitionOfCollation, isSameBehavior } from '../../types/text/collation.ts';
import { findCollation } from './find-collation.ts';
import { ownedByUser } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import type { CollationDefinition } from '../../types/text/collation.ts';
import {
  systemCollations,
  collationFor,
  customRulesError,
  builtinLocale,
  isLibcLocale,
  isCodePointLocale,
  isReservedCollation,
} from '../../catalog/types/collations.ts';

const OPTIONS = new Set([
  'locale',
  'lc_collate',
  'lc_ctype',
  'provider',
  'deterministic',
  'version',
  'rules',
]);

export function* createCollation(editor: SchemaEditor, statement: CreateCollation): Steps<void> {
  const { name } = statement.name;
  const schema = yield* editor.creationSchema(statement.name);
  const definition = yield* definitionOf(editor, statement);
  if (yield* editor.isNameTaken(schema, keyName('collation', name))) {
    const message = `collation "${name}" already exists`;
    if (!statement.ifNotExists) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    editor.ports.notice('42710', `${message}, skipping`);
    return;
  }
  requireNotHidden(name, definition);
  const id = yield* editor.newObjectId();
  yield* editor.takeName(schema, keyName('collation', name), { kind: 'collation', id });
  const { owner } = yield* ownedByUser(editor, 'T', undefined);
  const owned = owner === undefined ? {} : { owner };
  yield* editor.write({ kind: 'collation', id, schema, name, version: 1, ...definition, ...owned });
}

/**
 * Views, checks and index expressions store `COLLATE c` or `COLLATE public.c` as text, where it means the built-in
 * collation. Letting a user-defined one take that name would change their results, and the keys of their indexes. So
 * only a collation with the same rules may have the name, as a copy in a dump does.
 */
function requireNotHidden(name: string, definition: CollationDefinition): void {
  if (!isReservedCollation(name)) return;
  const builtIn = collationFor(name, TEXT);
  // The rules of "default" depend on the database.
  const isSame =
    name !== 'default' &&
    isSameBehavior(definition, builtIn) &&
    definition.isNondeterministic !== true;
  if (isSame) return;
  throw notSupported(
    `collation "${name}" would be hidden by a built-in collation with other rules`,
    'Choose another name.',
  );
}

function* definitionOf(
  editor: SchemaEditor,
  { from, options }: CreateCollation,
): Steps<CollationDefinition> {
  if (from !== undefined) {
    const found = yield* findCollation(editor, from);
    if (found.name !== 'default') return definitionOfCollation(found);
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, 'collation "default" cannot be copied');
  }
  const given = read(editor, options);
  const provider = given.get('provider')?.toLowerCase() ?? 'libc';
  if (provider !== 'icu' && provider !== 'libc' && provider !== 'builtin') {
    throw wrongDefinition(`unrecognized collation provider: ${provider}`);
  }
  const deterministic = given.get('deterministic') ?? 'true';
  const isNondeterministic = /^(false|off|0)$/i.test(deterministic) || undefined;
  if (!isNondeterministic && !/^(true|on|1|yes)$/i.test(deterministic))
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'deterministic requires a Boolean value');
  const localeOf = (part: string): string => {
    const value = given.get(part) ?? given.get('locale');
    if (value === undefined) throw wrongDefinition(`parameter "${part}" must be specified`);
    if (provider !== 'libc' || isLibcLocale(value)) return value;
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      `could not create locale "${value}": No such file or directory`,
    );
  };
  if (provider === 'icu') {
    if (given.has('rules')) throw customRulesError();
    const definition = { locale: localeOf('locale'), isNondeterministic };
    checkLocale(definition);
    return definition;
  }
  if (isNondeterministic)
    throw notSupported('nondeterministic collations not supported with this provider');
  if (given.has('rules'))
    throw wrongDefinition('ICU rules cannot be specified unless locale provider is ICU');
  if (provider === 'builtin') return { provider, ctype: builtinLocale(localeOf('locale')) };
  const [collate, ctype] = [localeOf('lc_collate'), localeOf('lc_ctype')];
  if (!isCodePointLocale(collate)) return { provider, locale: collate, ctype };
  return isCodePointLocale(ctype) ? {} : { provider, ctype };
}

function read(
  editor: SchemaEditor,
  options: readonly StorageParameter[],
): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const redundant = 'conflicting or redundant options';
  for (const { name, value, position } of options) {
    editor.ports.at(position, () => {
      if (!OPTIONS.has(name)) {
        const message = `collation attribute "${name}" not recognized`;
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
      }
      if (found.has(name)) throw new SqlError(SQLSTATE.SYNTAX_ERROR, redundant);
    });
    found.set(name, value ?? 'true');
  }
  if (found.has('locale') && (found.has('lc_collate') || found.has('lc_ctype'))) {
    const detail = 'LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE.';
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, redundant, { detail });
  }
  return found;
}

function wrongDefinition(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}

function* requireCollation(editor: SchemaEditor, name: QualifiedName): Steps<CollationDescriptor> {
  const made = yield* editor.findCollation(name.schema, name.name);
  if (made !== undefined) return made;
  const isOfSystem = name.schema === undefined || name.schema === 'pg_catalog';
  if (isOfSystem && systemCollations().has(name.name)) {
    throw notSupported(`changing collation "${name.name}" is not supported`);
  }
  throw yield* editor.notFoundError(name, undefinedCollation(name));
}

function undefinedCollation(name: QualifiedName): SqlError {
  const message = `collation "${writtenName(name)}" for encoding "UTF8" does not exist`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

export function* alterCollation(
  editor: SchemaEditor,
  { name, change }: AlterCollation,
): Steps<void> {
  const before = yield* requireCollation(editor, name);
  yield* editor.requireOwner(before);
  if (change.kind === 'rename') requireNotHidden(change.name.name, before);
  if (change.kind === 'refresh version') editor.ports.notice('00000', 'version has not changed');
  else yield* alterObject(editor, before, change);
}

export function* collationToDrop(
  editor: SchemaEditor,
  name: QualifiedName,
  ifExists: boolean,
): Steps<Address | undefined> {
  if (ifExists && (yield* editor.findCollation(name.schema, name.name)) === undefined) {
    editor.ports.notice('00000', `collation "${writtenName(name)}" does not exist, skipping`);
    return undefined;
  }
  const collation = yield* requireCollation(editor, name);
  yield* editor.requireDropPrivilege(collation);
  return addressOf(collation);
}
