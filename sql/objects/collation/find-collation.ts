/** Resolves a collation name in a schema statement. */
import type { Steps } from '../../../base/steps.ts';
import { collationFor } from '../../catalog/types/collations.ts';
import { collationOfDescriptor } from '../../catalog/descriptors.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import type { Collation, CollationDefinition } from '../../types/text/collation.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { TEXT } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { nodeCollator } from '../../types/collation/locale-rules.ts';
import { requireUpgraded } from '../../errors/upgraded.ts';

/** Returns the built-in or user-defined collation with this name. Throws 42704 if there is none. */
export function* findCollation(
  editor: SchemaEditor,
  name: QualifiedName,
  type: SqlType = TEXT,
): Steps<Collation> {
  const made = yield* editor.findCollation(name.schema, name.name);
  const found = collationFor(name.name, type, made && collationOfDescriptor(made));
  requireKnownToAllNodes(editor, found, type);
  return found;
}

/** The previous release has only deterministic ICU collations with the attributes of `Intl`, on plain strings. */
export function requireKnownToAllNodes(
  { ports }: SchemaEditor,
  collation: CollationDefinition,
  type: SqlType = TEXT,
): void {
  const { provider, isNondeterministic, locale } = collation;
  const isNewLocale =
    locale !== undefined && (type.name === 'citext' || nodeCollator(locale) === undefined);
  if (isNewLocale || (provider ?? isNondeterministic ?? type.element) !== undefined)
    requireUpgraded(ports.clusterVersion(), 'this collation');
}
